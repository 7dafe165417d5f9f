#pragma once
// Checksums of the results of SQLite's functions on this host, shown in /status. All nodes execute
// the same statements, so their data stays equal only if these results are equal.

#include <string>

namespace sqlited {

struct host_checksums {
    std::string math;   ///< Covers the functions that --inexact-functions can reject.
    std::string text;   ///< Covers number formatting and parsing, rounding, dates and letter case.
    std::string build;  ///< Covers SQLite's source version and compile options.
    int failed_text_queries = 0;  ///< `text` covers only the error message of such a query.
};
host_checksums compute_host_checksums();

}  // namespace sqlited
