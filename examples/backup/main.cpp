// backup serve | list | restore | drill: docs/servers/backup.md shows what they do.

#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <iostream>

#include "backup.hpp"
#include "drill.hpp"
#include "folder_bucket.hpp"
#include "hangup.hpp"
#ifdef BACKUP_S3
#include "credentials.hpp"
#endif

namespace backup {

namespace {

using words = std::vector<std::string>;
constexpr const char* time_format = "%Y-%m-%dT%H:%M:%SZ";

int complain(const error& why) {
    std::fprintf(stderr, "backup: %s\n", describe_error(why).c_str());
    return 1;
}
std::string as_time(i64 unix_ns) {
    const std::time_t seconds = unix_ns / 1'000'000'000;
    char text[32];
    return {text, std::strftime(text, sizeof text, time_format, std::gmtime(&seconds))};
}
// An index, or a time as `list` prints it: then all that happened in that second is in.
result<restore_target> target_of(const std::string& text) {
    std::tm time{};
    if (::strptime(text.c_str(), time_format, &time) != nullptr) {
        const i64 unix_ns = ::timegm(&time) * 1'000'000'000;
        if (as_time(unix_ns) == text) return restore_target{.unix_ns = unix_ns + 999'999'999};
    }
    const bool number = text.find_first_not_of("0123456789") == std::string::npos;
    const u64 index = number ? std::strtoull(text.c_str(), nullptr, 10) : 0;
    if (index == 0)
        return error{errc::invalid_option, 0, "give an index, or a time like 2026-01-31T12:00:00Z"};
    return restore_target{.index = {index}};
}

// A node that writes down what comes from stdin.
template <class Bucket>
int serve(const Bucket& bucket, const words& said, const keys& with) {
    const reload_on_hangup reloads(with);
    auto node = open_node(bucket, said[0], said.size() > 1 ? said[1] : "", "raftkit", with);
    if (!node) return complain(node.why());
    if (node->begin_with_ignored()) {
        std::fprintf(stderr,
                     "backup: the snapshot %s is ignored, because %s already contains a state\n",
                     said[1].c_str(), said[0].c_str());
    }
    for (std::string line; std::getline(std::cin, line);) {
        const auto done = node->call(line, seconds(20));
        if (!done) return complain(done.why());
    }
    return 0;
}

template <class Bucket>
std::string seals_of(const past<Bucket>& of) {
    std::string text = of.key_ids.size() == 1 ? "encrypted with key" : "encrypted with keys";
    for (const u64 each : of.key_ids)
        text += (each == *of.key_ids.begin() ? " " : ", ") + std::to_string(each);
    return of.unsealed == 0 ? text : "partly " + text;
}

template <class Bucket>
int list(const Bucket& bucket, const keys& with) {
    const auto pasts = find_pasts(bucket, "raftkit", with);
    if (!pasts) return complain(pasts.why());
    for (const auto& each : *pasts) {
        std::printf("node %" PRIu64 " of cluster %016" PRIx64 ": ", each.whose.self.value,
                    each.whose.cluster);
        if (!each.locked) {
            std::printf("entries %" PRIu64 " to %" PRIu64 ", %zu snapshots, until %s%s",
                        each.all.logs.front().id.at.index.value, each.last().value,
                        each.all.states.size(), as_time(each.last_unix_ns()).c_str(),
                        each.key_ids.empty() ? "" : ", ");
        }
        std::puts(each.key_ids.empty() ? "" : seals_of(each).c_str());
    }
    std::fflush(stdout);
    return pasts->empty() || !pasts->back().locked ? 0 : complain(pasts->back().locked);
}

template <class Bucket>
int restore(const Bucket& bucket, const words& said, const keys& with) {
    const auto when = said.size() > 1 ? target_of(said[1]) : result<restore_target>(newest);
    if (!when) return complain(when.why());
    auto pasts = find_pasts(bucket, "raftkit", with);
    if (!pasts) return complain(pasts.why());
    const auto made = restore(*pasts, *when, said[0]);
    if (!made) return complain(made.why());
    std::size_t unsealed = 0;
    for (const auto& each : *pasts) unsealed += each.unsealed;
    if (with.has_keys() && unsealed != 0) {
        std::fprintf(stderr,
                     "backup: %zu snapshots or log pieces are not encrypted, so anyone with write "
                     "access to the bucket could have forged them. backup list shows which backup "
                     "histories contain them\n",
                     unsealed);
    }
    // A bucket may have got nothing for long.
    const auto id = snapshot_disk::published_id(made->substr(said[0].size() + 1));
    for (const auto& each : *pasts) {
        if (said.size() != 1 || !id || each.last() != id->at.index) continue;
        std::fprintf(stderr, "backup: restored up to entry %" PRIu64 ", which was written at %s\n",
                     each.last().value, as_time(each.last_unix_ns()).c_str());
        break;
    }
    std::puts(made->c_str());
    return 0;
}

constexpr const char* usage = R"(usage: backup COMMAND BUCKET [ARGUMENT]... [--key-file FILE]

Runs a node that archives its log and snapshots in a bucket, and restores earlier states.
BUCKET is a directory, or https://HOST/NAME for S3 (in a build with libcurl).

Commands:
  serve BUCKET DIRECTORY [SNAPSHOT]
      run a single node with the data directory DIRECTORY, and execute the lines of standard
      input (KEY=VALUE sets a row, KEY deletes it). A new node starts with the state in
      SNAPSHOT (default: an empty state)
  list BUCKET
      list the backup histories in the bucket, newest first
  restore BUCKET DIRECTORY [INDEX | TIME]
      write a snapshot into DIRECTORY with the state at a log index, or at a time such as
      2026-01-31T12:00:00Z (default: the newest state)
  drill BUCKET DIRECTORY
      test backup and restore with the bucket. Creates and then deletes the directory
      DIRECTORY/raftkit-drill, and the objects under drill/ in the bucket

Options:
  --key-file FILE   encrypt and decrypt the bucket's contents with the keys in FILE, which has
                    one ID:HEX line per key (default: no encryption)
  -h, --help        print this help

Environment variables for S3:
  AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY
                    the credentials (default: read from the credentials file)
  AWS_SESSION_TOKEN
                    the session token of temporary credentials (default: none)
  AWS_SHARED_CREDENTIALS_FILE
                    the credentials file (default: ~/.aws/credentials)
  AWS_PROFILE       the profile to use in the credentials file (default: default)
  AWS_REGION        the bucket's region (default: us-east-1)
)";

template <class Bucket>
int obey(const std::string& command, const Bucket& bucket, const words& said, const keys& with) {
    if (command == "list" && said.empty()) return list(bucket, with);
    const bool one_or_two = said.size() == 1 || said.size() == 2;
    if (command == "serve" && one_or_two) return serve(bucket, said, with);
    if (command == "restore" && one_or_two) return restore(bucket, said, with);
    if (command == "drill" && said.size() == 1) {
        const auto passed = drill(bucket, said[0], with);
        return passed ? !*passed : complain(passed.why());
    }
    std::fputs(usage, stderr);
    return 2;
}

struct command_line {
    words plain;
    std::optional<std::string> key_file;
};

// None: it has no meaning. An option that is misspelt must not pass for a directory, and leave the
// bucket unsealed.
std::optional<command_line> command_line_of(const words& all) {
    const std::string option = "--key-file";
    command_line made;
    for (std::size_t at = 0; at < all.size(); ++at) {
        if (!all[at].starts_with("--")) {
            made.plain.push_back(all[at]);
        } else if (!made.key_file && all[at] == option && at + 1 < all.size()) {
            made.key_file = all[++at];
        } else if (!made.key_file && all[at].starts_with(option + "=")) {
            made.key_file = all[at].substr(option.size() + 1);
        } else {
            return std::nullopt;
        }
    }
    if (made.plain.size() < 2 || made.key_file == "") return std::nullopt;
    return made;
}

}  // namespace

}  // namespace backup

int main(int count, char** values) {
    for (const std::string& word : backup::words(values + 1, values + count)) {
        if (word == "--help" || word == "-h") return std::fputs(backup::usage, stdout), 0;
    }
    const auto line = backup::command_line_of({values + 1, values + count});
    if (!line) return std::fputs(backup::usage, stderr), 2;
    const auto keys = line->key_file ? backup::keys::from_file(*line->key_file) : backup::keys();
    if (!keys) return backup::complain(keys.why()), 2;
    const std::string &command = line->plain[0], &bucket = line->plain[1];
    const std::vector<std::string> said(line->plain.begin() + 2, line->plain.end());
#ifdef BACKUP_S3
    if (bucket.starts_with("http")) {
        const std::size_t slash = bucket.rfind('/');
        return backup::obey(
            command,
            raftkit::s3_client({.endpoint = bucket.substr(0, slash),
                                .bucket = bucket.substr(slash + 1),
                                .access_key = "",
                                .secret_key = "",
                                .region = backup::from_environment("AWS_REGION", "us-east-1"),
                                .credentials = backup::load_credentials}),
            said, *keys);
    }
#endif
    return backup::obey(command, backup::folder_bucket(bucket), said, *keys);
}
