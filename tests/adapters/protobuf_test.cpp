// Tests typed::protobuf with the real library and the messages of protobuf_test.proto.

#include <doctest/doctest.h>
#include <protobuf_test.pb.h>

#include <string>
#include <vector>

#include <raftkit/adapters/protobuf.hpp>
#include <raftkit/typed_commands.hpp>

using namespace raftkit;
using typed::protobuf;

namespace {

template <class T>
std::string encoded(const T& value) {
    std::vector<std::byte> bytes(protobuf::size(value));
    protobuf::encode(value, bytes);
    return std::string(as_text(bytes));
}

bank::DepositV1 deposit_of(i64 amount) {
    bank::DepositV1 deposit;
    deposit.set_account("a");
    deposit.set_amount(amount);
    return deposit;
}

/// Returns the `where` of the error with which the older Deposit rejects `bytes`, or "".
std::string rejection(const std::string& bytes) {
    bank::Deposit older;
    const error why = protobuf::decode(as_bytes(bytes), older).error();
    CHECK((!why || why.code == errc::incompatible));
    return why.where;
}

struct ledger {
    using command_set = typed::commands<typed::id<1, bank::DepositV1>, typed::id<2, bank::Memo>>;
    using serializer = protobuf;
    static constexpr u32 commands = 1;
    static u32 version_of(const bank::DepositV1& deposit) { return deposit.has_fee() ? 1 : 0; }

    bank::Balances apply(const bank::DepositV1& deposit) {
        (*balances.mutable_accounts())[deposit.account()] += deposit.amount() - deposit.fee();
        return balances;
    }
    static bool apply(const bank::Memo& memo) { return memo.has_text(); }
    bank::Balances snapshot() const { return balances; }
    void restore(bank::Balances&& saved) { balances = std::move(saved); }

    bank::Balances balances;
};

struct older_ledger {
    using command_set = typed::commands<typed::id<1, bank::Deposit>>;
    using serializer = protobuf;

    void apply(const bank::Deposit& deposit) { total += deposit.amount(); }
    i64 snapshot() const { return total; }
    void restore(i64 saved) { total = saved; }

    i64 total = 0;
};

/// Applies a command that a `ledger` wrote to the log, and returns its reply.
template <class Adapter, class Command>
auto execute(Adapter& replica, const Command& sent) {
    const std::string bytes = typed::encode<ledger>(sent);
    command entry{};
    entry.at.index = index_t{1};
    entry.body = as_bytes(bytes);
    reply_sink replies;
    const error why = replica.apply(entry, replies).error();
    return typed::decode_reply<ledger, Command>(why, replies.given_for(entry.at.index));
}

}  // namespace

TEST_CASE("a message is stored in protobuf's wire format and replaces the decoded value") {
    const std::string bytes = encoded(deposit_of(5));
    CHECK(bytes == "\x0a\x01\x61\x10\x05");
    bank::DepositV1 decoded;
    decoded.set_fee(1);
    REQUIRE(protobuf::decode(as_bytes(bytes), decoded).has_value());
    CHECK(decoded.amount() == 5);
    CHECK_FALSE(decoded.has_fee());
}

TEST_CASE("an empty message takes no bytes") {
    bank::Memo memo;
    CHECK(encoded(memo).empty());
    CHECK(protobuf::decode({}, memo).has_value());
}

TEST_CASE("equal protobuf maps give equal bytes") {
    bank::Balances ascending, descending;
    for (int id = 0; id < 100; ++id) {
        (*ascending.mutable_accounts())[std::to_string(id)] = id;
        (*descending.mutable_accounts())[std::to_string(99 - id)] = 99 - id;
    }
    CHECK(encoded(ascending) == encoded(descending));
}

TEST_CASE("an older message rejects an unknown field at any depth") {
    bank::DepositV1 newer = deposit_of(5);
    newer.mutable_memo()->set_text("known");
    newer.add_history()->set_text("known");
    (*newer.mutable_labels())["key"].set_text("known");
    REQUIRE(rejection(encoded(newer)).empty());

    SUBCASE("at the top") { newer.set_fee(0); }
    SUBCASE("in a nested message") { newer.mutable_memo()->set_priority(1); }
    SUBCASE("in a repeated message") { newer.add_history()->set_priority(1); }
    SUBCASE("in the value of a map") { (*newer.mutable_labels())["key"].set_priority(1); }
    SUBCASE("as a value of a closed enum") { newer.set_kind(bank::DepositV1::CHEQUE); }
    CHECK(rejection(encoded(newer)) == "typed/protobuf: unknown field");
}

TEST_CASE("a truncated message and one without a required field are rejected") {
    CHECK(rejection("\x0a\x05\x61") == "typed/protobuf: invalid message");
    CHECK(rejection(encoded(bank::Deposit())) == "typed/protobuf: invalid message");
}

TEST_CASE("check() finds a message that could not be decoded again") {
    CHECK(protobuf::check(deposit_of(5)).has_value());
    CHECK(protobuf::check(bank::Deposit()).error().code == errc::incompatible);
}

TEST_CASE("a value that is not a message is serialized by typed::binary") {
    struct receipt {
        bool accepted;
        typed::added<2, int> fee;
    };
    const receipt sent{true, 3};
    CHECK(encoded(sent) == "\x02\x01\x01\x06");
    CHECK(protobuf::version(sent) == 2);
    CHECK(protobuf::check(sent).has_value());
    receipt decoded{};
    REQUIRE(protobuf::decode(as_bytes(encoded(sent)), decoded).has_value());
    CHECK((decoded.accepted && decoded.fee == 3));
}

TEST_CASE("a state machine has messages as its commands, replies and snapshots") {
    typed::adapter<ledger> replica;
    CHECK(execute(replica, deposit_of(5)).value().accounts().at("a") == 5);
    CHECK(execute(replica, deposit_of(2)).value().accounts().at("a") == 7);
    bank::Memo memo;
    memo.set_text("");
    CHECK(execute(replica, memo).value());

    std::byte saved[256];
    const image_step step = replica.capture().value().next(saved).value();
    REQUIRE(step.end);
    typed::adapter<ledger> restored;
    snapshot_meta meta;
    meta.sections = 1;
    auto writer = restored.restore(meta);
    REQUIRE(writer->write({0, 0, buffer::copy_of({saved, step.bytes}), true, true}).has_value());
    writer->commit();
    CHECK(restored.machine().balances.accounts().at("a") == 7);
}

TEST_CASE("an appended protobuf field needs the agreed version, and stops an older replica") {
    bank::DepositV1 deposit = deposit_of(5);
    const auto validate = [&](u32 agreed_version) {
        const std::string bytes = typed::encode<ledger>(deposit);
        return typed::adapter<ledger>::check_command(as_bytes(bytes), agreed_version).code;
    };
    typed::adapter<older_ledger> older;
    CHECK(validate(0) == errc::ok);
    CHECK(execute(older, deposit).has_value());

    deposit.set_fee(1);
    CHECK(validate(0) == errc::incompatible);
    CHECK(validate(1) == errc::ok);
    CHECK(execute(older, deposit).error().code == errc::incompatible);
    CHECK(older.machine().total == 5);
}
