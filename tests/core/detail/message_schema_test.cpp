#include <raftkit/core/detail/message_schema.hpp>

#include <doctest/doctest.h>

#include <raftkit/core/note.hpp>
#include <raftkit/transport/detail/wire/tagged.hpp>
#include <raftkit/transport/wire.hpp>

#include <algorithm>
#include <set>
#include <string_view>

using namespace raftkit;

namespace {

struct any_value {
    template <class Type>
    operator Type() const;
};

// Counts the data members of an aggregate by finding its longest initializer list.
template <class Aggregate, class... Values>
constexpr std::size_t member_count() {
    if constexpr (requires { Aggregate{Values{}..., any_value{}}; }) {
        return member_count<Aggregate, Values..., any_value>();
    } else {
        return sizeof...(Values);
    }
}

template <class Body>
void check_schema(const Body& body, std::set<u8>& kinds) {
    using schema = raftkit::detail::message_schema<Body>;
    CAPTURE(int{schema::kind});
    CHECK(kinds.insert(schema::kind).second);
    std::multiset<const void*> fields;
    raftkit::detail::for_each_field(body, [&](const auto& each, auto...) { fields.insert(&each); });
    CHECK(fields.size() == member_count<Body>());
    for (const void* each : fields) CHECK(fields.count(each) == 1);
    if constexpr (requires { schema::names; }) {
        const std::string_view names = schema::names;
        CHECK(std::size_t(std::count(names.begin(), names.end(), ' ')) == fields.size());
    }
}

template <class... Bodies>
void check_schemas(const std::variant<Bodies...>&, std::set<u8>& kinds) {
    (check_schema(Bodies{}, kinds), ...);
}

}  // namespace

// The simulator compares messages by their field lists, so it would not notice a missing field.
TEST_CASE("each message has its own frame kind, and its field list has every member once") {
    std::set<u8> kinds{raftkit::detail::kind_of<hello>, raftkit::detail::kind_of<refusal>};
    CHECK(kinds.insert(raftkit::detail::kind_of<raftkit::detail::group_absent>).second);
    CHECK(kinds.insert(raftkit::detail::kind_of<raftkit::detail::heartbeat_batch>).second);
    check_schemas(message{}, kinds);
    check_schemas(bulk_message{}, kinds);
    check_schemas(core::note{}, kinds);
}
