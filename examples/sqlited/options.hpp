#pragma once
// The options that sqlited adds to the common ones in serving/options.hpp.

#include <serving/options.hpp>

#include "url_parameters.hpp"

namespace sqlited {

struct options : serving::options {
    /// Whether to reject new statements that call inexact functions (inexact_functions.hpp).
    bool refuse_inexact = false;
    api_dialect api = api_dialect::native;
};

struct parsed : serving::parsed {
    options values;
};

extern const serving::program program;
parsed parse_options(int argc, char** argv);

}  // namespace sqlited
