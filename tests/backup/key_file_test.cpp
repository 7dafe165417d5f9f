// Shell-level tests of --key-file in the backup and inspect programs.

#include <doctest/doctest.h>

#include <fstream>
#include <string>

#include "shell.hpp"

using backup_tests::shell;

#ifdef BACKUP_SODIUM

using backup_tests::has;
using backup_tests::serving_with;

namespace {

// The first key is ASCII text, so the tests can search for its raw, hex and base64 forms.
const std::string first_key = "1:63616e6172792d6b65792d6f662d7468697274792d74776f2d62797465732121";
const std::string second_key = "2:" + std::string(64, 'b');

// A shell with the key file `keys`. It records all output and checks that no key appears in it.
struct key_checking_shell : shell {
    key_checking_shell() { (void)run("umask 077; echo " + first_key + " > keys"); }
    ~key_checking_shell() {
        std::ofstream(place / "said") << said;
        CHECK(shell::run("grep -rlsiF -e canary-key -e 63616e6172792d6b -e Y2FuYXJ5LWtleS1v "
                         "-e bbbbbbbbbbbbbbbb said bucket shelf")
                  .empty());
    }

    std::string run(const std::string& command) {
        std::string now = shell::run(command);
        said += now;
        return now;
    }
    bool exits_and_prints(const std::string& command, int wanted, const std::string& part) {
        const std::string now = run(command);
        const bool right = status == wanted && has(now, part);
        if (!right) MESSAGE(now << "[" << status << "]");
        return right;
    }
    // Returns true if a file in `folder` matches the pattern `part`. Uses grep because logs are
    // large.
    bool any_file_contains(const std::string& folder, const std::string& part) {
        (void)shell::run("LC_ALL=C grep -rqzE '" + part + "' " + folder);
        CHECK(status <= 1);
        return status == 0;
    }

    std::string said;
};

const std::string serve_script = serving_with("--key-file keys");

}  // namespace

TEST_CASE("an encrypted bucket contains no plaintext or key, and can be restored with the key") {
    key_checking_shell here;
    CHECK(here.run(serve_script + "seq 1100 | sed 's/$/=canary-value/' >&3\n" +
                   "await 'backup list bucket --key-file keys | grep -q \"1 snapshots\"'; stop")
              .empty());
    CHECK(here.any_file_contains("one", "canary-value"));  // proves that the search works
    CHECK(here.exits_and_prints("backup list bucket --key-file=keys", 0,
                                "entries 1 to 1101, 1 snapshots"));
    CHECK(here.exits_and_prints("cat keys | backup --key-file /dev/fd/0 restore bucket shelf", 0,
                                "shelf/"));
    CHECK(here.any_file_contains("shelf", "1100=canary-value"));
    CHECK(here.exits_and_prints("inspect verify bucket --key-file keys", 0, ": intact"));
    CHECK(here.exits_and_prints("inspect extract bucket files --key-file keys", 0,
                                "using the newest snapshot"));
    CHECK(here.any_file_contains("files", "900=canary-value"));
    CHECK(here.exits_and_prints("inspect diff bucket shelf --key-file keys", 0, "chunks of"));
    const std::string newest_piece = "$(inspect list bucket | awk '/ log / && !n++ { print $NF }')";
    CHECK(here.exits_and_prints("inspect extract " + newest_piece + " piece --key-file keys", 0,
                                "piece/log"));
    CHECK(here.any_file_contains("piece", "1100=canary-value"));
    CHECK(!here.any_file_contains("bucket", "canary-value"));
    CHECK(!has(here.said, "canary-value"));
}

TEST_CASE("a missing key is reported with its id and a remedy, not as corruption") {
    key_checking_shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one --key-file keys").empty());
    const std::string option =
        "encrypted with key 1. Use --key-file to name the file that contains this key";
    CHECK(here.exits_and_prints("backup restore bucket shelf", 1, option));
    CHECK(here.exits_and_prints("backup list bucket", 1,
                                ": encrypted with key 1\nbackup: a snapshot is " + option));
    CHECK(here.exits_and_prints("inspect verify bucket", 3, option));
    CHECK(here.exits_and_prints("inspect list bucket", 0, "log                1  bucket/raftkit/"));

    (void)here.run("umask 077; echo " + second_key + " > other; sed s/^2/1/ other > wrong");
    for (const std::string command : {"backup restore bucket shelf", "backup list bucket",
                                      "backup drill bucket drill", "inspect verify bucket"}) {
        const int status = command.starts_with("backup") ? 1 : 3;
        CHECK(here.exits_and_prints(command + " --key-file other", status,
                                    "key 1, which is not in " + (here.place / "other").string()));
        CHECK(here.exits_and_prints(
            command + " --key-file wrong", status,
            "key 1 in " + (here.place / "wrong").string() + " does not decrypt"));
    }
    CHECK((!has(here.said, "amaged") && !has(here.said, "orrupt")));
    CHECK(!has(here.said, "DAMAGED"));
}

TEST_CASE("a modified byte in an encrypted bucket is reported as corruption and fails a restore") {
    key_checking_shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one --key-file keys").empty());
    (void)here.run(
        "for each in bucket/*/*/data/*/*; do printf changed | "
        "dd of=$each bs=1 seek=40 conv=notrunc; done");
    CHECK(here.exits_and_prints("inspect verify bucket --key-file keys", 1,
                                "  DAMAGED bucket/raftkit/"));
    CHECK(here.exits_and_prints("backup restore bucket shelf --key-file keys", 1,
                                "corruption detected"));
}

TEST_CASE("an encrypted backup history does not continue in plaintext without --key-file") {
    key_checking_shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one --key-file keys").empty());
    CHECK(here.exits_and_prints(
        serving_with("") + "echo a=canary-value >&3; await 'grep -q archiving log'; stop", 0,
        "archiving failed: a snapshot is encrypted with key 1. Use --key-file"));
    CHECK(here.exits_and_prints("backup serve bucket --keyfile keys </dev/null", 2, "usage: "));
    CHECK(!here.any_file_contains("bucket", "canary-value"));
}

TEST_CASE("an unencrypted backup history can continue encrypted, and restore reports the mix") {
    key_checking_shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one").empty());
    CHECK(here.exits_and_prints("inspect verify bucket", 0, ": intact"));
    CHECK(here.run("echo b=canary-value | backup serve bucket one --key-file keys").empty());
    CHECK(here.exits_and_prints("backup list bucket --key-file keys", 0,
                                "partly encrypted with key 1"));
    CHECK(here.exits_and_prints("backup restore bucket shelf --key-file keys", 0,
                                "are not encrypted"));
    CHECK(here.any_file_contains("shelf", "a=1.b=canary-value"));
    CHECK(!here.any_file_contains("bucket", "canary-value"));
}

TEST_CASE("SIGHUP reloads the keys of a running node, and an invalid file changes nothing") {
    key_checking_shell here;
    const std::string said =
        here.run(serve_script +
                 "echo a=1 >&3; await 'backup list bucket --key-file keys | grep -q entries'\n" +
                 "cp keys good; echo " + second_key +
                 "b >> keys; kill -HUP $node; await 'grep -q stay log'\n" + "echo " + second_key +
                 " >> good; mv good keys; kill -HUP $node; await 'grep -q reloaded log'\n" +
                 "echo b=2 >&3; stop");
    CHECK(said ==
          "backup: reload failed, so the previous keys stay in use: the key file " +
              (here.place / "keys").string() +
              ", line 2: the key has more than 64 "
              "hex digits. Copy the key again, or generate a new one with openssl rand -hex 32\n"
              "backup: keys reloaded: new data is encrypted with key 2\n");
    CHECK(here.exits_and_prints("backup list bucket --key-file keys", 0,
                                "encrypted with keys 1, 2\n"));
    CHECK(here.exits_and_prints("backup restore bucket shelf --key-file keys", 0, "shelf/"));
    CHECK(here.any_file_contains("shelf", "a=1.b=2"));
}

TEST_CASE("archiving waits for a missing old key and loses no data") {
    key_checking_shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one --key-file keys").empty());
    CHECK(here.exits_and_prints(
        "cp keys all; echo " + second_key + " | tee -a all > keys\n" + serve_script +
            "echo b=2 >&3; await 'grep -q needs log'; mv all keys; kill -HUP $node\n" +
            "await 'grep -q \"has resumed\" log'; stop",
        0,
        "archiving failed: a snapshot needs key 1, which is not in " +
            (here.place / "keys").string()));
    CHECK(!has(here.said, "no: "));
    CHECK(here.exits_and_prints("backup restore bucket shelf --key-file keys", 0, "shelf/"));
    CHECK(here.any_file_contains("shelf", "a=1.b=2"));
}

TEST_CASE("the drill passes with keys and checks them against the real backup") {
    key_checking_shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one --key-file keys").empty());
    CHECK(here.exits_and_prints(
        "backup drill bucket drill --key-file keys", 0,
        "ok    the keys decrypt the bucket's existing backup histories\nok    all "
        "archived data is encrypted\n"));
}

TEST_CASE("an unusable key file makes the program exit before it writes anything") {
    key_checking_shell here;
    CHECK(
        here.exits_and_prints("chmod 644 keys; backup serve bucket one --key-file keys </dev/null",
                              2, "backup: keys (mode 0644) is accessible to other users"));
    CHECK(here.exits_and_prints("inspect list . --key-file none", 3, "inspect: can't open none"));
    CHECK(here.exits_and_prints("inspect list . --key-file", 2, "--key-file needs a value"));
    for (const char* option : {"--key-file", "--key-file ''", "--key-file=a --key-file=b"})
        CHECK(here.exits_and_prints(std::string("backup serve bucket one </dev/null ") + option, 2,
                                    "usage: "));
    CHECK(here.run("ls") == "keys\n");
}

#else

TEST_CASE("without libsodium, --key-file reports the missing library") {
    shell here;
    for (const std::string program : {"backup", "inspect"}) {
        CHECK(here.run(program + " list . --key-file keys") ==
              program + ": --key-file: built without libsodium (apt install libsodium-dev)\n");
        CHECK(here.status != 0);
    }
}

#endif
