#include "options.hpp"

namespace kvd {

namespace {

options& of(serving::options& common) { return static_cast<options&>(common); }

// The widest row of help says what the default is.
constexpr serving::option_row rows[] = {
    {"max-memory", "BYTES", "keys and values beyond it are refused; 0: no limit (0)",
     [](serving::options& o, const std::string& t) {
         return serving::take_number(t, 0, serving::no_limit, of(o).max_memory);
     }},
    {"value-bytes-max", "N", "longest value that clients may send to this node (4194304)",
     [](serving::options& o, const std::string& t) {
         return serving::take_number(t, 1, 60u << 20, of(o).value_bytes_max);
     }},
    {"follower", "redirect|stale", "what a follower does with reads (redirect)",
     [](serving::options& o, const std::string& t) -> std::string {
         if (t != "redirect" && t != "stale")
             return "give redirect or stale, " + serving::not_this(t);
         of(o).stale_followers = t == "stale";
         return {};
     }},
};

}  // namespace

const serving::program program{
    "kvd", "a replicated key-value server that speaks the Redis protocol", rows};

parsed parse_options(int count, char** words) {
    parsed made;
    static_cast<serving::parsed&>(made) =
        serving::parse_options(program, made.values, count, words);
    return made;
}

}  // namespace kvd
