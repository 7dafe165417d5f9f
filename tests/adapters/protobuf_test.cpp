// Tests typed::protobuf with the real library and the messages of protobuf_test.proto.

#include <doctest/doctest.h>
#include <protobuf_test.pb.h>

#include <string>
#include <vector>

#include <raftkit/adapters/protobuf.hpp>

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
