#pragma once
// The errors of the serializers typed::binary and typed::protobuf.

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// clang-format off
inline constexpr struct serialization_error_group : error_group {
    cause duplicate_key{"typed/binary: duplicate key", "a set or map repeats a key before byte #"};
    cause invalid_delta{"typed/binary: invalid delta",
        "the change before byte # of an incremental snapshot does not match the state before it"};
    message lossy_container{"typed/binary: lossy container",
        "a container loses elements or its fixed capacity when it is decoded",
        "Replace it with a standard container such as std::deque, which reads the same bytes"};
    message unreadable_keys{"typed/binary: unreadable keys",
        "the keys of a set or map would be repeated or out of order when they are decoded",
        "Use a comparator that is a strict weak ordering of the stored fields, and avoid NaN keys"};
    cause missing_field{"typed/binary: missing field",
        "the struct before byte # lacks a field that is not declared as typed::added"};
    cause not_canonical{"typed/binary: not canonical",
        "the value before byte # is not in the form that the encoder writes"};
    cause out_of_range{"typed/binary: out of range",
        "the number before byte # cannot be represented in its field's type"};
    message too_deep{"typed/binary: too deep", "a value has more than 128 nested containers",
        "Store deep trees in a flat container, and refer to their nodes by index"};
    cause trailing_bytes{"typed/binary: trailing bytes", "more data follows the value at byte #"};
    cause truncated{"typed/binary: truncated", "the data ends inside the value at byte #"};
    cause unknown_alternative{"typed/binary: unknown alternative",
        "the variant before byte # holds an alternative that this version does not have"};
    cause unknown_field{"typed/binary: unknown field",
        "the struct before byte # has more fields than this version knows"};
    cause wrong_length{"typed/binary: wrong length",
        "the array before byte # has a different length than in this version"};
    message huge_message{"typed/protobuf: too large",
        "a protobuf message has # bytes, but must be smaller than 2 GiB",
        "Write the snapshot in several sections, or use typed::binary"};
    cause invalid_message{"typed/protobuf: invalid message",
        "a protobuf message is malformed or lacks a required field"};
    cause unknown_message_field{"typed/protobuf: unknown field",
        "a protobuf message has a field or an enum value that this version does not know"};
} serialization_errors;
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
