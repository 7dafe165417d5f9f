// A service with ordinary application bugs, for application_bugs.py.
//
//   buggy_service old|new DIRECTORY ID LISTEN STATUS PEER...
//       Runs a member until the end of its standard input. The new version has another digest, and
//       a command that lacks its version. The variable SUFFIX makes `apply` nondeterministic,
//       CRASHES makes it abort for "poison", and JOIN is the id of a cluster to join.
//   buggy_service put|forked|clear|hold ADDRESSES TEXT
//       Sends one command, and prints "ok" or the error. `forked` repeats it in a child. `hold`
//       connects TEXT idle clients, and repeats it for each byte of input.
//   buggy_service old_account|account DIRECTORY ID LISTEN STATUS PEER...
//       Runs a member of the example in docs/operations/upgrading.md, before or after its change.
//   buggy_service withdraw|forbid ADDRESSES AMOUNT
//       Sends one command to the account. `withdraw` prints the balance.

#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <iostream>

#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/remote/status.hpp>
#include <raftkit/typed_commands.hpp>

using namespace raftkit;

namespace {

struct put {
    std::string text;
};
struct clear {};

struct old_text {
    static constexpr std::string_view service_name = "text";
    using command_set = typed::commands<typed::id<1, put>>;
    std::string text;

    void apply(const put& request) {
        if (request.text == "poison" && std::getenv("CRASHES") != nullptr) std::abort();
        const char* const suffix = std::getenv("SUFFIX");
        text += request.text + (suffix != nullptr ? suffix : "");
    }
    void apply(const clear&) { text.clear(); }
    u64 digest() const noexcept { return text.size(); }
    std::string snapshot() const { return text; }
    void restore(std::string&& saved) { text.swap(saved); }
};
struct new_text : old_text {
    using command_set = typed::commands<typed::id<1, put>, typed::id<2, clear>>;
    static constexpr u32 digest_version = 1;
    u64 digest() const noexcept { return ~text.size(); }
};

struct withdraw {
    using reply = long;  // The balance afterwards.
    long amount;
};
struct forbid_overdrafts {};  // New: the command that switches to the new rule.

struct account {
    static constexpr std::string_view service_name = "account";
    using command_set = typed::commands<typed::id<1, withdraw>, typed::id<2, forbid_overdrafts, 1>>;
    static constexpr u32 commands = 1;  // New: command version 1 introduces forbid_overdrafts.

    struct state {
        long balance = 100;
        typed::added<1, bool> forbids_overdrafts{};  // New: while unset, it takes no bytes.
    };
    state now;

    long apply(const withdraw& request) {
        if (now.forbids_overdrafts && request.amount > now.balance) return now.balance;  // New.
        return now.balance -= request.amount;
    }
    void apply(const forbid_overdrafts&) { now.forbids_overdrafts = true; }  // New.

    u64 digest() const noexcept { return static_cast<u64>(now.balance); }
    state snapshot() const { return now; }
    void restore(state&& saved) { now = saved; }
};

struct old_account {
    static constexpr std::string_view service_name = "account";
    using command_set = typed::commands<typed::id<1, withdraw>>;

    struct state {
        long balance = 100;
    };
    state now;

    long apply(const withdraw& request) { return now.balance -= request.amount; }
    u64 digest() const noexcept { return static_cast<u64>(now.balance); }
    state snapshot() const { return now; }
    void restore(state&& saved) { now = saved; }
};

template <class Machine>
void run_member(int argc, char** argv) {
    wal_options log;
    log.segment_bytes = 1 << 20;
    open_options options;
    options.data_in(argv[2]).self(std::stoull(argv[3]));
    for (int i = 6; i < argc; ++i) options.member(static_cast<u64>(i - 5), argv[i]);
    if (const char* const cluster = std::getenv("JOIN"))
        options.node.who.cluster = std::stoull(cluster, nullptr, 16);
    options.storage = &log;
    options.node.digest_interval = milliseconds(100);
    auto node = open<exactly_once<Machine>>(options).value();
    const auto commands = remote::serve_commands<Machine>(node, argv[4]).value();
    const auto status = remote::serve_status(node, argv[5]).value();
    const auto admin = remote::serve_admin(node).value();
    while (std::getchar() != EOF) continue;
}

void print(const result<void>& done) {
    std::cout << (done ? "ok" : to_string(done.error())) << std::endl;
}

void run_client(const std::string& mode, const std::string& addresses, const std::string& text) {
    constexpr duration timeout = seconds(60);
    std::vector<remote::client<new_text>> clients;
    const auto client = remote::connect<new_text>(addresses).value();
    print(mode == "clear" ? client.execute(clear{}, timeout) : client.execute(put{text}, timeout));
    if (client.sent_without_request_id() != 0) std::cout << "without a request id" << std::endl;
    if (mode == "forked" && ::fork() == 0) {
        client.execute(put{text}, timeout, &print);
        ::_exit(0);
    }
    if (mode == "forked") ::wait(nullptr);
    if (mode != "hold") return;
    while (clients.size() < std::stoul(text))
        clients.push_back(remote::connect<new_text>(addresses).value());
    while (std::getchar() != EOF) print(client.execute(put{text}, timeout));
}

void run_account_client(const std::string& mode, const std::string& addresses, long amount) {
    constexpr duration timeout = seconds(60);
    const auto client = remote::connect<account>(addresses).value();
    if (mode == "forbid") return print(client.execute(forbid_overdrafts{}, timeout));
    std::cout << client.execute(withdraw{amount}, timeout).value() << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
    const std::string mode = argv[1];
    if (mode == "old") {
        run_member<old_text>(argc, argv);
    } else if (mode == "new") {
        run_member<new_text>(argc, argv);
    } else if (mode == "old_account") {
        run_member<old_account>(argc, argv);
    } else if (mode == "account") {
        run_member<account>(argc, argv);
    } else if (mode == "withdraw" || mode == "forbid") {
        run_account_client(mode, argv[2], std::stol(argv[3]));
    } else {
        run_client(mode, argv[2], argv[3]);
    }
}
