#pragma once
// The type of the replies of the application's state machine.

#include <string>

#include <raftkit/node/detail/machines/adapted.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The type that execute() returns. Text becomes a std::string, because a view would point into the
// state machine. The bytes that a full state machine writes to its reply_sink also become a
// std::string.
template <class Machine>
struct reply_type {
    using type = std::string;
};
template <simple_machine Machine>
    requires(!state_machine<Machine> && !typed_machine<Machine>)
struct reply_type<Machine> {
    using returned =
        decltype(detail::apply_simple(std::declval<Machine&>(), std::declval<command>()));
    using type = std::conditional_t<text_reply<returned>, std::string, std::remove_cv_t<returned>>;
};
template <keyed_machine Machine>
struct reply_type<Machine> : reply_type<typename Machine::machine_type> {};
template <class Machine>
using reply_of = typename reply_type<Machine>::type;

template <class Machine>
struct reply_object {
    using reply = reply_of<Machine>;
    using type = std::conditional_t<std::is_void_v<reply> || std::is_same_v<reply, std::string>,
                                    char, reply>;
};
template <class Machine>
struct reply_object<simple_adapter<Machine>> : reply_object<Machine> {};
template <class Machine>
struct reply_object<timer_adapter<Machine>> : reply_object<Machine> {};
template <keyed_machine Machine>
struct reply_object<Machine> : reply_object<typename Machine::machine_type> {};
/// The C++ type whose bytes make up a reply of `Machine`. It is `char` for text replies. It is also
/// `char` for a state machine that writes to a reply_sink, because the application encodes those
/// replies itself.
template <class Machine>
using reply_object_of = typename reply_object<Machine>::type;

}  // namespace detail

RAFTKIT_NAMESPACE_END
