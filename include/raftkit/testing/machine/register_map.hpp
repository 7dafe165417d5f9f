#pragma once
// A state machine for tests: 64-bit registers by 32-bit key, and a chain over every command that it
// ever applied. The chain is part of the image, so two machines are equal only if they applied the
// same commands at the same places: a skipped, repeated or reordered command is seen even if the
// registers happen to agree.
//
// Command: u8 kind (0 set, 1 add) | u32 key | u64 value | padding of any length. What does not
// parse changes only the chain. Image: u64 chain | log_id at | u64 count | count x (u32 key, u64
// value). A delta is the same, with the registers that have changed.

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/concepts/state_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

enum class register_op : u8 { set, add };

inline std::vector<std::byte> register_command(register_op op, u32 key, u64 value,
                                               u32 padding = 0) {
    std::vector<std::byte> made(13 + padding);
    byte_writer out(made);
    out.put_u8(static_cast<u8>(op));
    out.put_u32(key);
    out.put_u64(value);
    return made;
}

struct register_state {
    u64 chain = 0;
    log_id at;  // of the newest command
    std::map<u32, u64> values;
    friend bool operator==(const register_state&, const register_state&) = default;
};

namespace register_hash {

/// The state of a register_map. Its checksum lets the simulators compare states after every entry.
class hashed_registers : public register_state {
public:
    /// Sets the register `key` to `value`, or adds `value` to it.
    void update(register_op op, u32 key, u64 value) {
        const std::size_t count = values.size();
        u64& slot = values.try_emplace(values.end(), key)->second;
        if (values.size() == count) values_hash_ -= hash_pair(key, slot);
        slot = op == register_op::set ? value : slot + value;
        values_hash_ += hash_pair(key, slot);
        if (values.size() != count) encoded_.clear();
        if (!encoded_.empty()) update_encoded(key, slot);
    }
    /// Returns encode_registers(*this), but walks the map only if it has gained a key since the
    /// last call. Requires that only update() has changed `values` since then. Not thread-safe.
    std::vector<std::byte> encode() const;
    /// Discards the result of the last encode(), so that `values` may be changed directly.
    void discard_encoded() noexcept { encoded_.clear(); }
    /// Returns a hash of the same fields as digest_of(), in constant time. Requires that only
    /// update() has changed `values`.
    u64 checksum() const noexcept {
        return hash_pair(hash_pair(chain, at.index.value), values_hash_);
    }

private:
    void update_encoded(u32 key, u64 value) noexcept {
        std::byte* const records = encoded_.data() + 32;
        std::size_t low = 0;
        for (std::size_t high = (encoded_.size() - 32) / 12; high - low > 1;) {
            const std::size_t middle = (low + high) / 2;
            (load_le<u32>(records + middle * 12) <= key ? low : high) = middle;
        }
        store_le(records + low * 12 + sizeof key, value);
    }
    static u64 hash_pair(u64 first, u64 second) noexcept {
        second ^= prng::scramble(first);
        return prng::scramble(second);
    }

    u64 values_hash_ = 0;                     // The sum of the registers' hashes.
    mutable std::vector<std::byte> encoded_;  // The image of `values`, or empty if it is unknown.
};

/// Returns the checksum of `state`, which must be a reference to the state inside a register_map.
inline u64 checksum_of(const register_state& state) noexcept {
    return static_cast<const hashed_registers&>(state).checksum();
}

}  // namespace register_hash

inline u64 hash_of(byte_span bytes) noexcept {
    u64 hash = 0xcbf29ce484222325ULL ^ bytes.size();
    for (; bytes.size() >= 8; bytes = bytes.subspan(8)) {
        hash = (hash ^ load_le<u64>(bytes.data())) * 0x100000001b3ULL;
        hash ^= hash >> 29;
    }
    for (std::byte each : bytes) hash = (hash ^ static_cast<u64>(each)) * 0x100000001b3ULL;
    return hash ^ (hash >> 31);
}
inline u64 chained(u64 chain, u64 word) noexcept {
    chain ^= word + 0x9e3779b97f4a7c15ULL + (chain << 6) + (chain >> 2);
    return chain * 0xff51afd7ed558ccdULL;
}

namespace register_hash {

// Adds a command to the hash chain, and passes its operation to `update` if it has one.
void apply_with(register_state& state, log_id at, byte_span body, auto update) {
    state.chain =
        chained(chained(chained(state.chain, at.index.value), at.term.value), hash_of(body));
    state.at = at;
    byte_reader in(body);
    const auto op = in.take_u8();
    const auto key = in.take_u32();
    const auto value = in.take_u64();
    if (in.ok() && op <= 1) update(static_cast<register_op>(op), key, value);
}
inline void apply_hashed(hashed_registers& state, log_id at, byte_span body) {
    apply_with(state, at, body,
               [&](register_op op, u32 key, u64 value) { state.update(op, key, value); });
}

}  // namespace register_hash

inline void apply_register(register_state& state, log_id at, byte_span body) {
    register_hash::apply_with(state, at, body, [&](register_op op, u32 key, u64 value) {
        u64& slot = state.values[key];
        slot = op == register_op::set ? value : slot + value;
    });
}

inline std::vector<std::byte> encode_registers(const register_state& state) {
    std::vector<std::byte> made(32 + state.values.size() * 12);
    byte_writer out(made);
    out.put_u64(state.chain);
    out.put(state.at.index);
    out.put(state.at.term);
    out.put_u64(state.values.size());
    for (const auto& [key, value] : state.values) {
        out.put_u32(key);
        out.put_u64(value);
    }
    return made;
}

namespace register_hash {

// Reads the header of `image` into `state`, and passes each register to `set`. Changes nothing if
// the image is malformed.
result<void> decode_with(register_state& state, byte_span image, auto set) {
    byte_reader in(image);
    const u64 chain = in.take_u64();
    log_id at;
    in.take(at.index);
    in.take(at.term);
    const u64 count = in.take_u64();
    if (!in.ok() || count != in.left() / 12 || in.left() % 12 != 0) {
        return error{errc::corrupt, 0, "register_map/image", image.size()};
    }
    state.chain = chain;
    state.at = at;
    for (u64 left = count; left > 0; --left) {
        const u32 key = in.take_u32();
        set(key, in.take_u64());
    }
    return {};
}

inline std::vector<std::byte> hashed_registers::encode() const {
    if (encoded_.empty()) encoded_ = encode_registers(*this);
    byte_writer out(encoded_);
    out.put_u64(chain);
    out.put(at.index);
    out.put(at.term);
    return encoded_;
}

}  // namespace register_hash

inline result<register_state> decode_registers(byte_span image) {
    register_state made;
    const result<void> decoded = register_hash::decode_with(made, image, [&](u32 key, u64 value) {
        made.values.insert_or_assign(made.values.end(), key, value);
    });
    if (!decoded) return decoded.why();
    return made;
}
inline u64 digest_of(const register_state& state) noexcept {
    u64 digest = chained(state.chain, state.at.index.value);
    for (const auto& [key, value] : state.values) digest = chained(chained(digest, key), value);
    return digest;
}

// Told of what the machine does, for checkers outside of it. Either function may be null.
struct machine_watch {
    void* who = nullptr;
    void (*applied)(void* who, const command& done, const register_state& now) = nullptr;
    void (*restored)(void* who, const snapshot_meta& from, const register_state& now) = nullptr;
};

// `now` without the registers that are as they were.
inline register_state changes_of(register_state now, const register_state& since) {
    std::erase_if(now.values, [&](const auto& each) {
        const auto before = since.values.find(each.first);
        return before != since.values.end() && before->second == each.second;
    });
    return now;
}

class register_map {
public:
    class image {
    public:
        // `bytes`: of all of it, or of what has changed.
        image(const register_state& of, std::vector<std::byte> bytes, section_origin origin)
            : image(origin, encode_registers(of), std::move(bytes)) {}
        /// Takes the captured state in its encoded form, which is far cheaper than a copy of a map.
        image(section_origin origin, std::vector<std::byte> encoded, std::vector<std::byte> bytes)
            : encoded_(std::move(encoded)), bytes_(std::move(bytes)), origin_(origin) {}
        /// Returns the captured state, which the first call decodes. Not thread-safe.
        const register_state& state() const noexcept {
            if (!decoded_) decoded_ = *decode_registers(encoded_);
            return *decoded_;
        }
        section_meta section() const {
            section_meta made;
            made.name = "state";
            made.origin = origin_;
            return made;
        }
        result<image_step> next(std::span<std::byte> chunk) noexcept {
            const std::size_t left = bytes_.size() - at_;
            const std::size_t count = left < chunk.size() ? left : chunk.size();
            std::memcpy(chunk.data(), bytes_.data() + at_, count);
            at_ += count;
            const bool done = at_ == bytes_.size();
            return image_step{static_cast<u32>(count), done, done};
        }

    private:
        friend class register_map;
        mutable std::optional<register_state> decoded_;
        std::vector<std::byte> encoded_, bytes_;
        section_origin origin_;
        std::size_t at_ = 0;
    };

    class writer {
    public:
        writer(register_map& into, const snapshot_meta& of) : into_(&into), of_(of) {}
        result<void> write(const chunk& part) {
            const byte_span bytes = part.bytes.bytes();
            if (part.section != section_)
                return error{errc::corrupt, 0, "register_map/section", part.section};
            if (part.offset != image_.size()) {
                return error{errc::corrupt, 0, "register_map/offset", part.offset};
            }
            image_.insert(image_.end(), bytes.begin(), bytes.end());
            if (!part.end_of_section && !part.end) return {};
            if (fresh_ == nullptr) fresh_ = std::make_unique<register_hash::hashed_registers>();
            const result<void> decoded = register_hash::decode_with(
                *fresh_, image_,
                [&](u32 key, u64 value) { fresh_->update(register_op::set, key, value); });
            if (!decoded && section_ == 0) fresh_.reset();  // commit() must not find a state.
            if (!decoded) return decoded;
            image_.clear();
            ++section_;
            return {};
        }
        void commit() noexcept {
            RAFTKIT_ASSERT(fresh_ != nullptr);  // the `end` chunk always comes first
            std::swap(into_->state_, *fresh_);
            if (into_->watch_.restored != nullptr) {
                into_->watch_.restored(into_->watch_.who, of_, into_->state_);
            }
        }

    private:
        register_map* into_;
        snapshot_meta of_;
        u32 section_ = 0;
        std::vector<std::byte> image_;
        std::unique_ptr<register_hash::hashed_registers> fresh_;
    };

    register_map() noexcept = default;
    explicit register_map(machine_watch watch) noexcept : watch_(watch) {}

    void apply(const command& asked, reply_sink& replies) noexcept {
        register_hash::apply_hashed(state_, asked.at, asked.body);
        if (watch_.applied != nullptr) watch_.applied(watch_.who, asked, state_);
        std::byte reply[8];
        store_le(reply, asked.at.index.value);
        replies.reply(asked.at.index, reply);
    }
    result<image> capture() const {
        const std::vector<std::byte> encoded = encode_state();
        return image(section_origin::owned, encoded, encoded);
    }
    result<image> capture_delta(const image& since) const {
        std::vector<std::byte> encoded = encode_state();
        std::vector<std::byte> delta = encode_changes(encoded, since.encoded_);
        return image(section_origin::delta, std::move(encoded), std::move(delta));
    }
    result<writer> restore(const snapshot_meta& of) { return writer(*this, of); }

    u64 digest() const noexcept { return digest_of(state_); }
    const register_state& state() const noexcept { return state_; }

protected:
    register_state& mutable_state() noexcept {
        is_state_exposed_ = true;
        state_.discard_encoded();
        return state_;
    }
    std::vector<std::byte> encode_state() const {
        return is_state_exposed_ ? encode_registers(state_) : state_.encode();
    }
    register_hash::hashed_registers& hashed_state() noexcept { return state_; }
    // What came through the log stands where that was decided, for which its snapshot had no name.
    void stand_at(log_id at) noexcept {
        state_.at = at;
        snapshot_meta from;
        from.id.at = at;
        from.origin = snapshot_origin::imported;
        from.through_log = true;
        if (watch_.restored != nullptr) watch_.restored(watch_.who, from, state_);
    }

private:
    // Computes changes_of() on two encoded states, whose registers are sorted by key.
    static std::vector<std::byte> encode_changes(byte_span now, byte_span since) {
        constexpr std::size_t header = 32, record = 12;
        std::vector<std::byte> delta(now.data(), now.data() + header);
        for (std::size_t at = header, old = header; at < now.size(); at += record) {
            while (old < since.size() && load_le<u32>(&since[old]) < load_le<u32>(&now[at]))
                old += record;
            if (old == since.size() || std::memcmp(&since[old], &now[at], record) != 0)
                delta.insert(delta.end(), &now[at], &now[at] + record);
        }
        store_le<u64>(&delta[header - sizeof(u64)], (delta.size() - header) / record);
        return delta;
    }

    register_hash::hashed_registers state_;
    machine_watch watch_;
    bool is_state_exposed_ = false;  // A derived class may change the registers at any time.
};
static_assert(incremental_machine<register_map> && digesting_machine<register_map>);

}  // namespace testing

RAFTKIT_NAMESPACE_END
