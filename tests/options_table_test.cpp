// Every number that a program may set is in one table, include/raftkit/options.md, with the default
// that its header has. RAFTKIT_REWRITE=1 writes the names and defaults anew; what each one is for
// is written by hand, and is missing until somebody does.
#include <doctest/doctest.h>

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "support/source_text.hpp"

namespace {

struct place {
    const char* title;  // empty: goes on with the table before
    const char* header;
    const char* name;    // of the struct
    const char* prefix;  // of its rows
};
constexpr place places[] = {
    {"`node_options`: a node", "node/options.hpp", "node_options", ""},
    {"", "node/options.hpp", "options", "care."},
    {"`node_options`: consensus", "core/options.hpp", "options", ""},
    {"`node_options`: snapshots", "snapshot/options.hpp", "snapshot_options", ""},
    {"`wal_options`", "storage/wal/options.hpp", "wal_options", ""},
    {"`tcp_options`", "transport/tcp_options.hpp", "tcp_options", ""},
    {"`trigger`", "policy/trigger/log.hpp", "entries", "entries."},
    {"", "policy/trigger/log.hpp", "bytes", "bytes."},
    {"", "policy/trigger/log.hpp", "relative_bytes", "relative_bytes."},
    {"", "policy/trigger/time.hpp", "interval", "interval."},
    {"", "policy/trigger/time.hpp", "min_spacing", "min_spacing."},
    {"", "policy/trigger/combine.hpp", "min_gap", "min_gap."},
    {"", "policy/trigger/recovery_time.hpp", "recovery_time", "recovery_time."},
    {"", "policy/trigger/peers.hpp", "unless_catching_up", "unless_catching_up."},
    {"", "policy/trigger/peers.hpp", "saved_by", "saved_by."},
    {"`compaction`, `retention`, `throttle`, `quota`", "policy/compaction/keep.hpp", "trailing",
     "trailing."},
    {"", "policy/compaction/keep.hpp", "slowest_follower", "slowest_follower."},
    {"", "policy/compaction/combine.hpp", "delayed", "delayed."},
    {"", "policy/retention.hpp", "newest", "newest."},
    {"", "policy/throttle.hpp", "adaptive", "adaptive."},
    {"", "policy/throttle.hpp", "token_bucket", "token_bucket."},
    {"", "policy/snapshot_quota.hpp", "quota_limits", "snapshot_quota."},
    {"Snapshot stores", "snapshot/store/retrying.hpp", "retry_options", "retrying."},
    {"", "snapshot/archive.hpp", "log_archive", "archive."},
    {"", "snapshot/store/object/catalog.hpp", "object_options", "object_snapshots."},
    {"", "snapshot/store/tiered.hpp", "tier_options", "tiered."},
    {"", "adapters/s3_client.hpp", "s3_options", "s3_client."},
    {"", "adapters/zstd_codec.hpp", "zstd_options", "codec::zstd."},
    {"", "snapshot/store/deduplicating/content_cut.hpp", "cut_options", "deduplicating_snapshots."},
};
const std::string root = RAFTKIT_SOURCE_DIRECTORY "/include/raftkit/";

std::string read(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    REQUIRE_MESSAGE(file.is_open(), path);
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

std::string_view trimmed(std::string_view text) {
    while (!text.empty() && tidy::is_space(text.front())) text.remove_prefix(1);
    while (!text.empty() && tidy::is_space(text.back())) text.remove_suffix(1);
    return text;
}

// An initializer as people write it: `64u << 20` is 64 MiB, `seconds(3)` is 3 s.
std::string in_words(std::string text) {
    if (text == "true") return "on";
    if (text == "false") return "off";
    std::erase(text, '\'');
    if (text.starts_with("u64{")) text.erase(0, 4);
    for (const auto& [shift, unit] :
         {std::pair{" << 10", " KiB"}, {" << 20", " MiB"}, {" << 30", " GiB"}}) {
        if (text.ends_with(shift)) return text.substr(0, text.find_first_of("u} ")) + unit;
    }
    const std::size_t open = text.find('(');
    for (const auto& [call, unit] :
         {std::pair{"milliseconds", " ms"}, {"seconds", " s"}, {"minutes", " min"}}) {
        if (text.substr(0, open) == call)
            return text.substr(open + 1, text.size() - open - 2) + unit;
    }
    const std::size_t scope = text.rfind("::");
    return scope == std::string::npos ? text : text.substr(scope + 2);
}

struct field {
    std::string name, value;
};

// `type name = value, name = value`. Functions, constants, instants and other parts are no options.
void take_fields(std::string_view said, std::vector<field>& into) {
    for (const char* other : {"static ", "using ", "enum ", "instant "}) {
        if (said.starts_with(other)) return;
    }
    const std::size_t equals = said.find(" = ");
    if (said.ends_with("{}") || said.find('(') < equals) return;
    std::size_t from = said.substr(0, equals).rfind(' ') + 1;
    if (equals == std::string_view::npos)
        return into.push_back({std::string(said.substr(from)), "none"});
    while (from < said.size()) {
        const std::size_t value = said.find(" = ", from) + 3;
        std::size_t end = value;
        for (int depth = 0; end < said.size() && (depth > 0 || said[end] != ','); ++end)
            depth += said[end] == '(' ? 1 : said[end] == ')' ? -1 : 0;
        into.push_back({std::string(said.substr(from, value - 3 - from)),
                        in_words(std::string(said.substr(value, end - value)))});
        from = end + 2;
    }
}

// The public data of a struct but for what is marked as its state.
std::vector<field> fields_of(const place& at) {
    const std::string text = read(root + at.header);
    const std::size_t begin = text.find("\nstruct " + std::string(at.name) + " ");
    REQUIRE_MESSAGE(begin != std::string::npos, at.name);
    std::vector<field> found;
    std::string said;  // a declaration, as far as it has come
    for (const std::string_view line : tidy::lines_of(std::string_view(text).substr(begin + 1))) {
        if (line.starts_with("}") || line.starts_with("private:")) break;
        const std::string_view code = trimmed(line.substr(0, line.find("//")));
        const bool begins = line.starts_with("    ") && line.size() > 4 && tidy::is_word(line[4]);
        if (begins) {
            said = line.find("// state") == std::string_view::npos ? code : "";
        } else if (!said.empty() && !code.empty()) {
            said += ' ' + std::string(code);
        }
        if (said.ends_with(';'))
            take_fields(std::string_view(said).substr(0, said.size() - 1), found);
        if (said.ends_with(';') || said.ends_with('{') || said.ends_with('}')) said.clear();
    }
    return found;
}

}  // namespace

TEST_CASE("every option is in the table, with its default and what it is for") {
    const std::string path = root + "options.md", table = read(path);
    std::map<std::string, std::string> meanings;  // by title and name
    std::string title;
    for (const std::string_view line : tidy::lines_of(table)) {
        if (line.starts_with("## ")) title = line.substr(3);
        if (!line.starts_with("| `")) continue;
        const std::size_t name = line.find('`', 3), meaning = line.find(" | ", name + 4) + 3;
        meanings[title + std::string(line.substr(3, name - 3))] =
            line.substr(meaning, line.rfind(" |") - meaning);
    }
    std::string made = table.substr(0, table.find("\n## "));
    std::size_t count = 0;
    for (const place& each : places) {
        if (*each.title != 0) {
            title = each.title;
            made += "\n## " + title + "\n\n| Name | Default | What for |\n|---|---|---|\n";
        }
        for (const field& one : fields_of(each)) {
            const std::string name = each.prefix + one.name, meaning = meanings[title + name];
            CHECK_MESSAGE(!meaning.empty(), name << " is not explained in " << path);
            made += "| `" + name + "` | " + one.value + " | " + meaning + " |\n";
            ++count;
        }
    }
    CHECK(count > 80);
    if (std::getenv("RAFTKIT_REWRITE") != nullptr) std::ofstream(path, std::ios::binary) << made;
    CHECK(made == table);
}

TEST_CASE("the tuning guide names options that exist, ten of them with their defaults") {
    const std::string guide = read(root + "tuning.md");
    const std::string flags = read(RAFTKIT_SOURCE_DIRECTORY "/examples/serving/options.cpp") +
                              read(RAFTKIT_SOURCE_DIRECTORY "/examples/kvd/options.cpp");
    std::string known = "`open()` `open_options::node` `open_options::storage` `options.with(...)`";
    std::set<std::string> with_default;
    for (const place& each : places) {
        known += each.title;
        for (const field& one : fields_of(each)) {
            const std::string name = "`" + (each.prefix + one.name) + "`";
            known += name;
            if (guide.find("\n| " + name + " | " + one.value + " | ") != guide.npos)
                with_default.insert(name);
        }
    }
    CHECK(with_default.size() == 10);
    for (std::size_t at = guide.find('`'); at != guide.npos;) {
        const std::size_t end = guide.find('`', at + 1);
        REQUIRE(end != guide.npos);
        const std::string name = guide.substr(at + 1, end - at - 1);
        const bool exists = name.starts_with("--")
                                ? flags.find("{\"" + name.substr(2) + '"') != flags.npos
                                : known.find('`' + name + '`') != known.npos;
        CHECK_MESSAGE(exists, name);
        at = guide.find('`', end + 1);
    }
}
