// Tests of the conversions to and from the portable form of a reply, which has no pointers and has
// its padding zeroed. Nodes store replies in this form and send it to each other.

#include <raftkit/session/detail/portable_reply.hpp>

#include <doctest/doctest.h>

#include <array>

#include <raftkit/node/replicated.hpp>

using namespace raftkit;
using namespace std::string_literals;

namespace {

struct padded {
    bool ok;
    u32 token;
};
struct with_view {
    u64 token;
    std::string_view text;
};

template <class Reply>
constexpr detail::reply_codec codec = detail::reply_conversions<Reply>::codec;

template <class Reply>
std::string bytes_of(const Reply& reply) {
    return {reinterpret_cast<const char*>(&reply), sizeof reply};
}
// Overwrites the bytes from `begin` to `end` with garbage, like the uninitialized padding in a
// reply from another process.
std::string with_garbage(std::string bytes, std::size_t begin, std::size_t end) {
    return bytes.replace(begin, end - begin, end - begin, '\x5a');
}
template <class Reply>
std::string to_portable_bytes(std::string bytes) {
    return codec<Reply>.to_portable(bytes) ? bytes : "dropped";
}
template <class Reply>
result<Reply> decode_portable(std::string bytes) {
    if (!codec<Reply>.to_local(bytes)) return detail::reply_has_pointer;
    return detail::decode_reply<Reply>({}, as_bytes(bytes));
}
std::string zeros(std::size_t count) { return std::string(count, '\0'); }

constexpr error lock_taken{errc::busy, 3, "the lock is taken", 7};
const std::string lock_taken_without_text = "\4\0\0\0\3\0\0\0"s + zeros(8) + "\7" + zeros(7);

}  // namespace

TEST_CASE("replies without padding or pointers, and opaque replies, are not converted") {
    using detail::portable_reply;
    CHECK(!portable_reply<long>::converted);
    CHECK(!portable_reply<double>::converted);
    CHECK(!portable_reply<std::variant<char, long>>::converted);
    CHECK(portable_reply<std::variant<char, long>>::opaque);
}

TEST_CASE("padding and the unused part of an optional or a result are zero") {
    const std::string clean = "\1\0\0\0\2\0\0\0"s;
    CHECK(to_portable_bytes<padded>(with_garbage(clean, 1, 4)) == clean);

    using maybe = std::optional<padded>;
    const std::string some =
        with_garbage(with_garbage(bytes_of(maybe(padded{true, 2})), 1, 4), 9, 12);
    CHECK(to_portable_bytes<maybe>(some) == clean + "\1" + zeros(3));
    CHECK(decode_portable<maybe>(to_portable_bytes<maybe>(some)).value().value().token == 2);
    CHECK(to_portable_bytes<maybe>(with_garbage(bytes_of(maybe()), 0, 8)) == zeros(12));

    using outcome = result<padded>;
    const std::string good =
        with_garbage(with_garbage(bytes_of(outcome(padded{true, 2})), 8, 24), 25, 32);
    CHECK(to_portable_bytes<outcome>(with_garbage(good, 1, 4)) ==
          clean + zeros(16) + "\1" + zeros(7));
    CHECK(decode_portable<outcome>(to_portable_bytes<outcome>(good)).value().value().token == 2);
}

TEST_CASE("an error is sent with its text instead of its pointer") {
    const std::string text = "the lock is taken\0"s;
    CHECK(to_portable_bytes<error>(with_garbage(bytes_of(lock_taken), 2, 4)) ==
          lock_taken_without_text + text);
    CHECK(to_portable_bytes<result<void>>(bytes_of(result<void>(lock_taken))) ==
          lock_taken_without_text + text);
    CHECK(to_portable_bytes<result<void>>(bytes_of(result<void>())) == zeros(24));
    CHECK(*decode_portable<result<void>>(zeros(24)).value().why().where == '\0');

    using large = result<std::array<char, 33>>;
    const std::string sent =
        to_portable_bytes<large>(with_garbage(bytes_of(large(lock_taken)), 24, 40));
    CHECK(sent == lock_taken_without_text + zeros(24) + text);
    const error why = decode_portable<large>(sent).value().why();
    CHECK(why.code == errc::busy);
    CHECK(why.os == 3);
    CHECK(why.detail == 7);
    CHECK(std::string_view(why.where) == "the lock is taken");
}

TEST_CASE("the text of an error is bounded, and may be missing") {
    const std::string endless(1000, 'x');
    CHECK(to_portable_bytes<error>(bytes_of(error{errc::busy, 0, endless.c_str()})).size() ==
          24 + 255 + 1);
    CHECK(to_portable_bytes<error>(bytes_of(error{errc::busy, 0, nullptr})).size() == 24 + 1);
}

TEST_CASE("the pointer in an error from 0.2 is never followed") {
    const std::string foreign = with_garbage(bytes_of(result<long>(lock_taken)), 8, 16);
    const error why = decode_portable<result<long>>(foreign).value().why();
    CHECK(why.code == errc::busy);
    CHECK(*why.where == '\0');
    std::string stored = foreign;
    CHECK(codec<result<long>>.sanitize(stored));
    CHECK(stored == lock_taken_without_text + zeros(8));
}

TEST_CASE("a reply with any other pointer is dropped in both directions") {
    const std::string view = bytes_of(with_view{1, "granted"});
    CHECK(to_portable_bytes<with_view>(view) == "dropped");
    CHECK(decode_portable<with_view>(view).why().where == detail::reply_has_pointer.where);

    using outcome = result<with_view>;
    CHECK(to_portable_bytes<outcome>(bytes_of(outcome(with_view{1, "granted"}))) == "dropped");
    CHECK(decode_portable<outcome>(to_portable_bytes<outcome>(bytes_of(outcome(lock_taken))))
              .value()
              .why()
              .os == 3);
    using maybe = std::optional<std::string_view>;
    CHECK(to_portable_bytes<maybe>(bytes_of(maybe("granted"))) == "dropped");
    CHECK(to_portable_bytes<maybe>(bytes_of(maybe())) == zeros(sizeof(maybe)));
}

TEST_CASE("bytes of another reply type are rejected") {
    const std::string sent = to_portable_bytes<result<long>>(bytes_of(result<long>(lock_taken)));
    for (const std::string& bytes : {""s, sent.substr(0, 31), sent.substr(0, 40), sent + "more"})
        CHECK(decode_portable<result<long>>(bytes).why().code == errc::reply_lost);
}
