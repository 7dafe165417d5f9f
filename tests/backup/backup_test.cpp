// The commands of the example backup, as a shell runs them.

#include <doctest/doctest.h>

#include <string>

#include "shell.hpp"

#ifdef BACKUP_S3
#include <backup/credentials.hpp>
#endif

using backup_tests::shell;

TEST_CASE("what a stopped node was told is in the bucket, and an index is one of the newest past") {
    shell here;
    CHECK(here.run("printf 'a=1\\nb=1\\n' | backup serve bucket one").empty());
    const std::string state = here.run("printf %s $(backup restore bucket shelf 2>said)");
    REQUIRE(here.status == 0);
    CHECK(here.run("cat said").starts_with("backup: restored up to entry "));
    CHECK(here.run("cat shelf/snap-*/section-*").find("b=1") != std::string::npos);

    // Two clusters begin with it, and have the same id. The longer one is given up.
    CHECK(here.run("printf 'c=1\\nc=2\\nc=3\\nc=4\\n' | backup serve bucket two " + state).empty());
    CHECK(here.run("printf 'd=1\\n' | backup serve bucket three " + state).empty());
    (void)here.run("backup restore bucket newest 5");
    CHECK(here.status == 0);
    CHECK(here.run("cat newest/snap-*/section-*").find("d=1") != std::string::npos);
    CHECK(here.run("backup restore bucket none 8").find("the log archive has a gap") !=
          std::string::npos);
    CHECK(here.status == 1);
}

TEST_CASE("inspect reads an archive once it is given what its errors ask for") {
    using backup_tests::has;
    shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one").empty());
    const std::string advice = here.run("inspect extract bucket files");
    CHECK_MESSAGE(has(advice, "use backup restore to"), advice);
    const std::string state = here.run("printf %s $(backup restore bucket shelf 2>said)");
    CHECK(has(here.run("inspect extract shelf restored && cat restored/*"), "a=1"));

    CHECK(here.run("echo b=1 | backup serve bucket two " + state).empty());
    const std::string mixed = here.run("inspect extract bucket mixed");
    CHECK_MESSAGE(has(mixed, "name one snapshot (inspect list bucket)"), mixed);
    const std::string named = "$(inspect list bucket | awk '/ imported / { print $NF }')";
    const std::string output = here.run("inspect extract " + named + " named");
    CHECK_MESSAGE(here.status == 0, output);
}

TEST_CASE("a state that is there wins over the snapshot to begin with, and that is said") {
    shell here;
    CHECK(here.run("echo a=1 | backup serve bucket one").empty());
    CHECK(here.run("echo a=2 | backup serve bucket one gone") ==
          "backup: the snapshot gone is ignored, because one already contains a state\n");
    CHECK(here.status == 0);
}

TEST_CASE("the drill keeps the files that are already in its directory") {
    shell here;
    (void)here.run("mkdir work && echo precious >work/file && backup drill bucket work");
    CHECK(here.status == 0);
    CHECK(here.run("ls work; cat work/file") == "file\nprecious\n");
}

TEST_CASE("a bucket that takes nothing is told once") {
    shell here;
    // The sleep gives the node time for further attempts, which must not be reported again.
    const std::string said =
        here.run("touch bucket\n" + backup_tests::serving_with("") +
                 "echo a=1 >&3; await 'test -s log'; sleep 2; echo a=2 >&3; stop");
    CHECK(here.status == 0);
    CHECK(said.starts_with("backup: archiving failed: "));
    CHECK(said.find('\n') == said.size() - 1);
}

TEST_CASE("--help prints the usage to standard output and exits with 0") {
    shell here;
    for (const char* words : {"--help", "-h", "serve bucket one --help"}) {
        CHECK(here.run(std::string("backup ") + words + " 2>/dev/null").starts_with("usage: "));
        CHECK(here.status == 0);
    }
    CHECK(here.run("ls").empty());
}

TEST_CASE("words that mean nothing are refused, and so are days that never were") {
    shell here;
    for (const char* words : {"serve bucket one two three", "list bucket one",
                              "restore bucket shelf 5 6", "drill bucket one two", "frob bucket"}) {
        CHECK(here.run(std::string("backup ") + words).starts_with("usage: "));
        CHECK(here.status == 2);
    }
    for (const char* when : {"2026-02-31T12:00:00Z", "2026-01-31", "-5", "5x", "0", "''"}) {
        CHECK(here.run(std::string("backup restore bucket shelf ") + when)
                  .starts_with("backup: invalid option or argument: give an index, or a time"));
        CHECK(here.status == 1);
    }
}

#ifdef BACKUP_S3
TEST_CASE("a credentials file gives the same keys however an editor saved it") {
    for (const char* text :
         {"\xef\xbb\xbf[default]\r\naws_access_key_id = id\r\naws_secret_access_key = s/+=\r\n",
          "[default]\raws_access_key_id = id\raws_secret_access_key = s/+=\r",
          "[default]\naws_access_key_id\xc2\xa0= id\xc2\xa0\naws_secret_access_key = s/+=",
          "[default]\nAWS_ACCESS_KEY_ID=\"id\"\nAWS_SECRET_ACCESS_KEY='s/+='\n"}) {
        CAPTURE(text);
        const auto found = backup::parse_credentials(text, "keys", "default");
        REQUIRE(found);
        CHECK(found->access_key == "id");
        CHECK(found->secret_key == "s/+=");
    }
}

TEST_CASE("a credentials file that gives no keys says why, and no file is no error") {
    const auto refusal = [](const std::string& text) {
        return raftkit::to_string(backup::parse_credentials(text, "keys", "default").why());
    };
    std::string utf16 = "\xff\xfe";
    for (const char each : std::string("[default]\r\naws_access_key_id = id\r\n"))
        utf16 += {each, '\0'};
    CHECK(refusal(utf16).find("file keys is UTF-16 or is not a text file. Save it as UTF-8") !=
          std::string::npos);
    CHECK(refusal("[other]\naws_access_key_id = id\n")
              .find("file keys has no aws_access_key_id under [default]") != std::string::npos);
    CHECK(backup::parse_credentials("", "keys", "default"));
}

TEST_CASE("the keys for S3 are in the environment, or in the file that AWS's tools share") {
    shell here;
    const std::string said = here.run(
        "export no_proxy=127.0.0.1 AWS_SHARED_CREDENTIALS_FILE=keys\n"
        "python3 '" RAFTKIT_SOURCE_DIRECTORY
        "/tests/adapters/sigv4.py' >port & judge=$!\n"
        "trap 'kill $judge' EXIT\n"
        "until grep -qs : port; do kill -0 $judge || exit 9; sleep 0.1; done\n"
        "look() { backup list http://127.0.0.1:$(sed 's/.*://' port)/b && echo $1; }\n"
        "export AWS_ACCESS_KEY_ID=ASIA1 AWS_SECRET_ACCESS_KEY=right\n"
        "AWS_SESSION_TOKEN=role look environment\n"
        "look 'no token'\n"
        "unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY\n"
        "printf '[other]\\naws_access_key_id=a\\n# a note\\n[default]\\r\\n"
        "aws_access_key_id = ASIA2\\r\\naws_secret_access_key=right\\naws_session_token=role' "
        ">keys\n"
        "look file\n"
        "AWS_PROFILE=other look 'another part'");
    std::string address = here.run("cat port");
    address = address.substr(address.rfind(' ') + 1, address.size() - address.rfind(' ') - 2);
    const auto refused = [&](const std::string& code) {
        return "backup: the object store does not accept the credentials (http://" + address +
               "/b: " + code +
               ", HTTP status 403). Check the access key, the secret key and, if there is one, "
               "the session token\n";
    };
    CHECK(said == "environment\n" + refused("InvalidAccessKeyId") + "file\n" +
                      refused("SignatureDoesNotMatch"));
}
#endif
