#pragma once
// Reads S3 credentials from the same places as AWS's tools: the environment, or else the shared
// credentials file. The temporary credentials of an IAM role expire after a few hours. The file is
// read before each request, so writing new credentials to the file keeps a backup running.
//
//   [default]
//   aws_access_key_id = ...
//   aws_secret_access_key = ...
//   aws_session_token = ...

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <fstream>
#include <mutex>
#include <set>
#include <sstream>
#include <string>
#include <string_view>

#include <raftkit/adapters/s3_client.hpp>
#include <raftkit/base/error_text.hpp>

namespace backup {

using namespace raftkit;

inline std::string from_environment(const char* name, const std::string& fallback = "") {
    const char* const value = std::getenv(name);
    return value != nullptr ? value : fallback;
}

/// Removes surrounding blanks, and the quotes that a shell would have removed.
inline std::string trimmed(const std::string& text) {
    constexpr const char* blanks_and_quotes = " \t\"'";
    const std::size_t first = text.find_first_not_of(blanks_and_quotes);
    if (first == std::string::npos) return {};
    return text.substr(first, text.find_last_not_of(blanks_and_quotes) + 1 - first);
}

/// Replaces byte order marks and no-break spaces by spaces, and carriage returns by newlines.
inline std::string normalize_whitespace(std::string text) {
    for (const std::string_view invisible : {"\xef\xbb\xbf", "\xc2\xa0"}) {
        for (std::size_t at = 0; (at = text.find(invisible, at)) != std::string::npos;)
            text.replace(at, invisible.size(), " ");
    }
    std::replace(text.begin(), text.end(), '\r', '\n');
    return text;
}

/// Returns a copy of `text` that lives until the process exits, as `error::where` requires.
/// Thread-safe.
inline const char* interned(const std::string& text) {
    static std::mutex mutex;
    static std::set<std::string> texts;
    const std::lock_guard lock(mutex);
    return texts.insert(text).first->c_str();
}

/// Returns the credentials in the section [profile] of `text`. `path` is used in error messages.
inline result<s3_options::login> parse_credentials(const std::string& text, const std::string& path,
                                                   const std::string& profile) {
    const auto invalid = [&](const std::string& why) {
        return error{errc::invalid_option, 0, interned("the credentials file " + path + why)};
    };
    if (text.find('\0') != std::string::npos)  // in UTF-16, ASCII characters contain a zero byte
        return invalid(" is UTF-16 or is not a text file. Save it as UTF-8");
    std::istringstream file(normalize_whitespace(text));
    s3_options::login found;
    bool in_profile = false;
    for (std::string line; std::getline(file, line);) {
        line = trimmed(line);
        if (line.starts_with('['))
            in_profile = trimmed(line.substr(1, line.find(']') - 1)) == profile;
        const std::size_t equals = line.find('=');
        if (!in_profile || equals == std::string::npos) continue;
        std::string name = trimmed(line.substr(0, equals));
        for (char& each : name)
            each = static_cast<char>(std::tolower(static_cast<unsigned char>(each)));
        const std::string value = trimmed(line.substr(equals + 1));
        if (name == "aws_access_key_id") found.access_key = value;
        if (name == "aws_secret_access_key") found.secret_key = value;
        if (name == "aws_session_token") found.session_token = value;
    }
    if (text.empty() || !found.access_key.empty()) return found;
    return invalid(" has no aws_access_key_id under [" + profile +
                   "]. Add the keys there, or select another profile with AWS_PROFILE");
}

/// Returns the current credentials. Empty credentials are not an error here: a test server might
/// not need any, and S3 itself reports that they are missing.
inline result<s3_options::login> load_credentials() {
    const s3_options::login from_variables{from_environment("AWS_ACCESS_KEY_ID"),
                                           from_environment("AWS_SECRET_ACCESS_KEY"),
                                           from_environment("AWS_SESSION_TOKEN")};
    if (!from_variables.access_key.empty()) return from_variables;
    const std::string path = from_environment("AWS_SHARED_CREDENTIALS_FILE",
                                              from_environment("HOME") + "/.aws/credentials");
    std::ostringstream text;
    text << std::ifstream(path, std::ios::binary).rdbuf();
    return parse_credentials(text.str(), path, from_environment("AWS_PROFILE", "default"));
}

}  // namespace backup
