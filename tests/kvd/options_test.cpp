// Checks that options from a configuration file or the command line are either parsed as the user
// intended, or rejected with the location and the reason.
#include <doctest/doctest.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <kvd/options.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/node/detail/startup/node_setup.hpp>
#include <raftkit/storage/identity.hpp>
#include <serving/config/library_options.hpp>

namespace {

const std::string folder = RAFTKIT_BINARY_DIRECTORY "/kvd_options";
const std::string path = folder + "/kvd.conf";

kvd::parsed parse(std::vector<std::string> words) {
    std::vector<char*> all;
    words.insert(words.begin(), "kvd");
    for (std::string& each : words) all.push_back(each.data());
    return kvd::parse_options(static_cast<int>(all.size()), all.data());
}

kvd::parsed from_file(const std::string& text) {
    std::filesystem::create_directories(folder);
    std::ofstream(path, std::ios::binary) << text;
    return parse({"--config", path});
}

const std::string node_lines = "id = 1\ncluster = 1=127.0.0.1:7101,2=127.0.0.1:7102\n";
const std::string client_line = "client = 127.0.0.1:6101\n";

// Returns the data directory parsed from a file that ends with `line`, or the error.
std::string parse_data_directory(const std::string& line) {
    const kvd::parsed seen = from_file(node_lines + client_line + line);
    return seen.want == kvd::wish::run ? seen.values.data : "refused: " + seen.message;
}

void check_rejected(const kvd::parsed& seen, const std::string& why) {
    CHECK(seen.want == kvd::wish::wrong);
    CHECK_MESSAGE(seen.message.find(why) != std::string::npos, seen.message);
    CHECK(seen.message.size() < 600);
}

std::string replaced(std::string text, const std::string& old, const std::string& by) {
    for (std::size_t at = 0; (at = text.find(old, at)) != std::string::npos; at += by.size())
        text.replace(at, old.size(), by);
    return text;
}

}  // namespace

TEST_CASE("a configuration file parses the same despite editor and typing variations") {
    const std::string clean = node_lines + client_line + "data = data1\nelection-ms = 700-900\n";
    const std::string saved[] = {clean,
                                 "\xef\xbb\xbf" + clean,
                                 replaced(clean, "\n", "\r\n"),
                                 replaced(clean, "\n", "\r"),
                                 replaced(clean, " = ", "="),
                                 replaced(clean, " = ", "\t=\t"),
                                 replaced(clean, " = ", "\u00a0=\u00a0"),
                                 replaced(clean, "\n", " \u200b\n"),
                                 replaced(clean, "\n", " # why\n"),
                                 replaced(clean, "\n", "\u00a0# why\n"),
                                 replaced(clean, "\n", "\n; a comment\n// another\n\n"),
                                 replaced(clean, "700-900", "700\u2013900"),
                                 replaced(clean, "700-900", "'700 - 900'"),
                                 replaced(clean, "election-ms", "Election_MS"),
                                 replaced(clean, "election-ms", "--election-ms"),
                                 replaced(clean, "election-ms", "election\u2011ms"),
                                 replaced(clean, "id =", "ID ="),
                                 replaced(clean, "data =", "\"data\" ="),
                                 replaced(clean, ",2=", " , 2 = "),
                                 replaced(clean, "cluster = 1=127.0.0.1:7101,2=127.0.0.1:7102",
                                          "\"cluster = 1=127.0.0.1:7101,2=127.0.0.1:7102\",,"),
                                 clean.substr(0, clean.size() - 1)};
    for (const std::string& text : saved) {
        CAPTURE(text);
        const kvd::parsed seen = from_file(text);
        REQUIRE_MESSAGE(seen.want == kvd::wish::run, seen.message);
        CHECK(seen.values.id == raftkit::node_id{1});
        CHECK(seen.values.cluster.at(raftkit::node_id{2}) == "127.0.0.1:7102");
        CHECK(seen.values.client == "127.0.0.1:6101");
        CHECK(seen.values.data == "data1");
        CHECK(seen.values.election_min == raftkit::milliseconds(700));
        CHECK(seen.values.election_max == raftkit::milliseconds(900));
        CHECK(seen.values.advice.empty());
    }
}

TEST_CASE("quotes are removed, and the text between them is taken literally") {
    CHECK(parse_data_directory("data = \"data1\"") == "data1");
    CHECK(parse_data_directory("data = 'data1'   # why") == "data1");
    CHECK(parse_data_directory("data = \u201cdata1\u201d") == "data1");
    CHECK(parse_data_directory("data = \u201edata1\u201c") == "data1");
    CHECK(parse_data_directory("data = \"data1\u201d") == "data1");
    CHECK(parse_data_directory("data = \u2018data1\u2019") == "data1");
    CHECK(parse_data_directory("data = \"a #1; b\u00a0c \" # why") == "a #1; b\u00a0c ");
    CHECK(parse_data_directory("data = \"it's\"") == "it's");
    CHECK(parse_data_directory("data = 'it's'") == "it's");
    CHECK(parse_data_directory("data = /my data/a#1") == "/my data/a#1");
    CHECK(parse_data_directory("data = /my\u00a0data") == "/my data");
    CHECK(parse_data_directory("data = /caf\u00e9\u2013bar") == "/caf\u00e9\u2013bar");
    CHECK(parse_data_directory("\"data = \"\"a, b\"\"\"") == "a, b");
    CHECK(from_file(node_lines + client_line + "data = d\ncluster-name = \"\"").want ==
          kvd::wish::wrong);
}

TEST_CASE("a malformed line is rejected with its line number, the cause and a remedy") {
    const std::string at_4 = path + ":4: ";
    const auto refused = [&](const std::string& line, const std::string& why) {
        CAPTURE(line);
        const kvd::parsed seen = from_file(node_lines + client_line + line);
        check_rejected(seen, at_4);
        check_rejected(seen, why);
    };
    refused("data = ~/kvd", "write the full path");
    refused("data = \"$HOME/kvd\"", "write the full path");
    refused("data = \"data1", "the closing quote is missing");
    refused("data = \"data1\" and more", "the closing quote is missing");
    refused("data = data1 ; why", "begin with #");
    refused("data = data1 // why", "begin with #");
    refused("data = data1;", "remove the ';'");
    refused(
        "data = b\xfc"
        "cher",
        "save the file as UTF-8");
    refused("data = ", "must not be empty");
    refused("data: data1", "name = value");
    refused("data;data1", "name = value");
    refused("client: 1=2", "name = value");
    refused("[kvd]", "sections are not supported");
    refused("trailing = 1\u00a0000", "whole number");
    refused(std::string("data = a\0b", 10), "zero byte");
    refused(std::string(100'000, 'x'), "name = value");
    refused(std::string(100'000, 'x') + "=1", "unknown option");
}

TEST_CASE("a file that is not UTF-8 text, too large or unreadable is rejected") {
    std::string wide;
    for (const char each : node_lines + client_line + "data = d\n") wide += {each, '\0'};
    check_rejected(from_file("\xff\xfe" + wide),
                   path + ":1: the file is encoded as UTF-16: save the file as UTF-8");
    check_rejected(from_file(wide), "UTF-16");
    check_rejected(from_file('\0' + wide), "UTF-16");
    check_rejected(from_file(node_lines + client_line + "data = d\n#" + std::string(300'000, 'x')),
                   "KiB");
    check_rejected(parse({"--config", "/dev/zero"}), "KiB");
    check_rejected(parse({"--config", folder}), "Is a directory");
    check_rejected(parse({"--config", folder + "/none"}), "No such file");
    check_rejected(from_file(""), "--id is missing");
}

TEST_CASE("a data directory that an older version created with quotes in its name stays in use") {
    std::filesystem::remove_all(folder);
    const std::filesystem::path there = std::filesystem::absolute("kvd_options_test_dir");
    std::filesystem::create_directories(there);
    const std::filesystem::path before = std::filesystem::current_path();
    std::filesystem::current_path(there);
    const auto make_node = [](const std::string& directory) {
        std::filesystem::create_directories(directory);
        std::ofstream(directory + "/node.identity") << "a node";
    };
    make_node("\"data1\"");
    std::filesystem::create_directories("data1");  // an empty mount point, for example
    const kvd::parsed seen = from_file(node_lines + client_line + "data = \"data1\"  # mine\n");
    CHECK(seen.values.data == "\"data1\"");
    CHECK(seen.values.advice.find("rename the directory to data1") != std::string::npos);
    const kvd::parsed other = parse({"--config", path, "--data", "data2"});
    CHECK(other.values.data == "data2");
    CHECK(other.values.advice.empty());
    make_node("data1");
    check_rejected(parse({"--config", path}),
                   "Rename the directory that does not belong to this node");
    make_node("data3\u00a0");  // a no-break space pasted from a web page
    CHECK(parse_data_directory("data = data3\u00a0\n") == "data3\u00a0");
    CHECK(parse_data_directory("data=#4") == "#4");
    std::filesystem::create_directories("~");
    CHECK(parse_data_directory("data = ~") == "~");
    std::filesystem::current_path(before);
    std::filesystem::remove_all(there);
}

TEST_CASE("the command line overrides the file, and a later line overrides an earlier one") {
    const kvd::parsed twice =
        from_file(node_lines + client_line + "data = ~/d\ndata = d1\nClient = 127.0.0.1:6102");
    REQUIRE_MESSAGE(twice.want == kvd::wish::run, twice.message);
    CHECK(twice.values.client == "127.0.0.1:6102");
    CHECK(twice.values.data == "d1");
    CHECK(twice.values.advice.find("client appears twice; line 6 overrides line 3") !=
          std::string::npos);
    from_file(node_lines + client_line + "data = $DATA\n");
    CHECK(parse({"--config", path, "--data", "d2"}).values.data == "d2");
}

TEST_CASE("an invalid cluster name is rejected unless the cluster was created with it") {
    const std::string data = "data = " + folder + "/named\n";
    for (const std::string name : {"prod;", "prod // east", "\"prod", "m\xfcnchen", "\"prod\""}) {
        CAPTURE(name);
        std::filesystem::remove_all(folder + "/named");
        const std::string line = "cluster-name = " + name + "\n";
        CHECK((from_file(node_lines + client_line + data + line).want == kvd::wish::run) ==
              (name == "\"prod\""));
        raftkit::posix_files files;
        std::filesystem::create_directories(folder + "/named");
        raftkit::node_identity made;
        made.self = {raftkit::cluster_id_of(name, {}), 1, {1}, 1u << 16};
        REQUIRE(raftkit::identity_store<raftkit::posix_files>(files, folder + "/named", 0600)
                    .write(made));
        const kvd::parsed seen = from_file(node_lines + client_line + data + line);
        REQUIRE_MESSAGE(seen.want == kvd::wish::run, seen.message);
        CHECK(seen.values.cluster_name == name);
    }
}

TEST_CASE("command-line values with look-alike or invisible characters are rejected") {
    const std::vector<std::string> good{
        "--id", "1", "--cluster", "1=127.0.0.1:7101", "--client", "127.0.0.1:6101"};
    const auto with = [&](const std::vector<std::string>& more) {
        std::vector<std::string> all = good;
        all.insert(all.end(), more.begin(), more.end());
        return parse(all);
    };
    CHECK(with({"--data", "my data"}).values.data == "my data");
    CHECK(with({"--data", "d", "--election-ms", "700\u2013900"}).want == kvd::wish::run);
    check_rejected(with({"--data", "d\r"}), "--data: the value 'd\\r' contains a carriage return");
    check_rejected(with({"--data", "\u201cd\u201d"}), "leave them out");
    check_rejected(with({"--data", "d\u00a0"}), "a no-break space");
    check_rejected(with({"--data=~/d"}), "write the full path");
    check_rejected(with({"--data", "$HOME/d"}), "write the full path");
    check_rejected(with({"\u2014data", "d"}), "a typographic dash");
    check_rejected(with({"--data\u00a0d", "d"}), "a no-break space");
    check_rejected(with({"--data", "d", "--trailing", "1\r"}),
                   "--trailing: the value '1\\r' contains a carriage");
}

TEST_CASE("every accepted option value is valid for all components of a node") {
    const auto check_values = [](const std::vector<std::string>& more) {
        std::vector<std::string> all{"--client", "127.0.0.1:6101", "--data", "d"};
        if (more[0] != "--cluster")
            all.insert(all.end(), {"--id", "1", "--cluster", "1=[::1]:7101"});
        all.insert(all.end(), more.begin(), more.end());
        const kvd::parsed seen = parse(all);
        CAPTURE(more[0] + " " + more[1]);
        if (seen.want != kvd::wish::run) {
            CHECK_MESSAGE(seen.message.rfind(more[0], 0) == 0, seen.message);
            return false;
        }
        const raftkit::node_options numbers =
            serving::make_node_options(seen.values, seen.values.value_bytes_max + (1u << 20));
        const auto valid = [](const raftkit::result<void>& done) {
            CHECK_MESSAGE(done, done.why().where);
        };
        valid(numbers.validate());
        valid(serving::make_wal_options(seen.values).validate());
        valid(raftkit::detail::derive_tcp_options(serving::make_open_options(seen.values, numbers))
                  .validate());
        return true;
    };
    for (const char* bytes : {"1", "4194304", "7208960", "7208961", "62914560"})
        CHECK(check_values({"--value-bytes-max", bytes}));
    CHECK(!check_values({"--value-bytes-max", "62914561"}));
    for (const char* range : {"5-6", "1000-15001", "7500-15000", "300000-600000", "599999-600000"})
        CHECK(check_values({"--election-ms", range}));
    CHECK(!check_values({"--election-ms", "5-600001"}));
    CHECK(check_values({"--heartbeat-ms", "60000", "--election-ms", "300000-600000"}));
    CHECK(!check_values({"--heartbeat-ms", "60001", "--election-ms", "500000-600000"}));
    for (const char* bytes : {"16384", "16385", "4294967296"})
        CHECK(check_values({"--segment-bytes", bytes}));
    CHECK(check_values(
        {"--cluster", "18446744073709551614=[::1]:1", "--id", "18446744073709551614"}));
    CHECK(!check_values({"--cluster", "18446744073709551615=[::1]:1,1=[::1]:2", "--id", "1"}));
    CHECK(!check_values({"--cluster", "1=[::1]:" + std::string(300, '0') + "1", "--id", "1"}));
    CHECK(check_values({"--join", "ffffffffffffffff"}));
}

TEST_CASE("--groups is rejected together with the options that it cannot honour") {
    const std::string base = node_lines + client_line + "data = data1\n";
    CHECK(from_file(base + "groups = 1024\n").values.groups == 1024);
    check_rejected(from_file(base + "groups = 1025\n"), "at most 1024");
    check_rejected(from_file(base + "groups = 0\n"), "at least 1");
    for (const char* line :
         {"priority = 50\n", "disk-format = 1\n", "value-bytes-max = 40000000\n"}) {
        CHECK(from_file(base + line).want == kvd::wish::run);
        check_rejected(from_file(base + line + "groups = 4\n"), "with --groups");
    }
}
