#pragma once
// Generates messages of any type from their field lists (core/detail/message_schema.hpp), so a new
// field or a new type is generated without a change here.

#include <raftkit/testing/conform/detail/random_values.hpp>
#include <raftkit/testing/conform/transport/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {
namespace detail {

// Sets every field of `body`. The byte strings and entries point into buffers added to `blocks`.
template <class Body>
void randomize_message(Body& body, random_values& random, std::vector<buffer>& blocks) {
    raftkit::detail::for_each_field(body, [&]<class Field, class... Encoding>(Field& field,
                                                                              Encoding...) {
        if constexpr (std::is_base_of_v<bytes_view, Field>) {
            const u32 size = random.size_up_to(3000);
            buffer& bytes = blocks.emplace_back(buffer::allocate(size, 24));
            fill({bytes.data(), size}, random.next());
            static_cast<bytes_view&>(field) = bytes_view::of(bytes);
        } else if constexpr (std::is_same_v<Field, run_view>) {
            if (random.one_in(4)) return;
            const log_id first{random.make<index_t>().next(), random.make<term_t>().next()};
            const run entries = random.entries(first, static_cast<u32>(random.between(1, 5)), 100);
            field = entries.view();
            blocks.push_back(bytes_view{field.owner, field.data(), field.bytes}.keep());
        } else if constexpr ((std::is_same_v<Encoding, raftkit::detail::as_byte> || ...)) {
            field = random.make<u8>();
        } else {
            random.set(field);
        }
    });
    if constexpr (std::is_same_v<Body, append_request>) {
        if (!body.entries.empty()) body.previous.index = body.entries.first.previous();
    } else if constexpr (std::is_same_v<Body, snapshot_piece>) {
        if (body.bytes.size != 0) body.status = errc::ok;  // An error comes without bytes.
    }
}

// Calls `visit` with a default-constructed value of each alternative of the variant.
template <class... Bodies, class Visit>
void for_each_type(const std::variant<Bodies...>&, Visit visit) {
    (visit(Bodies{}), ...);
}

}  // namespace detail

/// Returns one random message of each type, including the bulk messages.
inline std::deque<own_message> every_kind_of_mail(u64 seed) {
    detail::random_values random(seed);
    std::deque<own_message> all;
    const auto add = [&](auto body) {
        std::vector<buffer> blocks;
        detail::randomize_message(body, random, blocks);
        all.emplace_back(mail_of(body)).blocks = std::move(blocks);
    };
    detail::for_each_type(message{}, add);
    detail::for_each_type(bulk_message{}, add);
    return all;
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
