#pragma once
// What the commands say, and how: facts on stdout, complaints among them, progress on stderr.

#include <chrono>
#include <string>

#include <raftkit/base/error_text.hpp>
#include <raftkit/core/configuration.hpp>
#include <raftkit/io/files.hpp>

namespace inspect {

using namespace raftkit;

inline unsigned long long n(u64 value) { return value; }

// Something is damaged; the program ends with 1.
void complain(const std::string& path, u64 offset, const char* what);
// Reports corruption that the library has no message for; the program ends with 1.
void complain_in_words(const std::string& path, const std::string& text);
// Damage, unless a durable machine has the state: the directory does not tell.
void complain_of_no_state(const std::string& directory, index_t upto);
bool has_complained();
u64 complaint_count();
// The same for what a look at `path` ended with. If it is not damaged, but may not be read, or is
// another version's, the program ends with 3.
void complain(const std::string& path, const error& why);
bool has_left_out();
// On stderr, for who reads along: what a result lacks.
void remark(const std::string& text);
// The command ends, and this is all that it says.
error refuse(const std::string& text);

// to_string(), and the option that a sealed snapshot needs.
std::string words_of(const error& why);  // sealed.cpp
std::string text_of(const configuration& members);
std::string time_of(i64 unix_ms);
// One line, whatever is in it.
std::string printable(std::string_view key);
// At most 64 MiB: for manifests and identities.
result<std::vector<std::byte>> read_whole(posix_files& files, const std::string& path);

// How far a long command is: a bar where a person looks on, a line every ten seconds in a pipe.
class progress {
public:
    explicit progress(const char* what);
    ~progress();
    progress(progress&&) = delete;
    // Goes on, always: for copy_snapshot.
    bool operator()(u64 done, u64 total);

private:
    using clock = std::chrono::steady_clock;

    const char* what_;
    bool person_;
    bool drawn_ = false;
    clock::time_point next_at_;
};

}  // namespace inspect
