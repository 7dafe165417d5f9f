// Fuzzes the parser of a cipher's key file.
#include "fuzz.hpp"

#include <raftkit/base/error_text.hpp>
#include <raftkit/policy/codec/key_file.hpp>

using namespace raftkit;

namespace {

constexpr const char* hex_digits = "0123456789abcdefABCDEF";

// Returns true if the message `said` contains eight hex digits in a row. No word or line number
// does, so such digits must be leaked key material.
bool contains_hex_run(const std::string& said) {
    for (std::size_t at = 0; at + 8 <= said.size(); ++at) {
        if (said.substr(at, 8).find_first_not_of(hex_digits) == std::string::npos) return true;
    }
    return false;
}

void run_keys(byte_span input) {
    const fuzz::exact_copy held(input);
    const std::string_view text = as_text(held.bytes());
    const auto read = codec::key_file::parse(text, "keys");
    if (!read) {
        FUZZ_PROPERTY(read.why().code == errc::invalid_option);
        const std::string said = to_string(read.why());
        FUZZ_PROPERTY(said.find("keys") != std::string::npos && !contains_hex_run(said));
        return;
    }
    FUZZ_PROPERTY(!read->empty());
    std::string plain;
    for (const codec::key_line& each : *read) {
        FUZZ_PROPERTY(each.digits.size() == codec::key_file::key_digits);
        FUZZ_PROPERTY(each.digits.find_first_not_of(hex_digits) == std::string::npos);
        FUZZ_PROPERTY(each.digits.data() > text.data() && &each.digits.back() <= &text.back());
        for (const codec::key_line& other : *read)
            FUZZ_PROPERTY(&other == &each || other.id != each.id);
        plain += (plain.empty() ? "" : "\n") + std::to_string(each.id) + ":";
        plain += each.digits;
    }
    const auto again = codec::key_file::parse(plain, "keys");
    FUZZ_PROPERTY(again && again->size() == read->size());
    for (std::size_t at = 0; at < read->size(); ++at) {
        FUZZ_PROPERTY((*again)[at].id == (*read)[at].id);
        FUZZ_PROPERTY((*again)[at].digits == (*read)[at].digits);
    }
}

std::vector<fuzz::seed> keys_seeds() {
    const std::string one(64, 'a'), two(64, 'B');
    return {{"clean", fuzz::bytes_of("1:" + one + "\n2:" + two + "\n")},
            {"edited", fuzz::bytes_of("\xef\xbb\xbf# old\r\n\r\n 7 : " + two + "\xc2\xa0# new")}};
}

}  // namespace

extern "C" const fuzz::target keys_target;
const fuzz::target keys_target{"keys", run_keys, nullptr, keys_seeds};
