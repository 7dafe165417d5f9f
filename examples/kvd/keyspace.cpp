#include "keyspace.hpp"

#include <algorithm>
#include <array>

namespace kvd {

namespace {
constexpr raftkit::u8 entry_version = 1;
constexpr raftkit::u8 transaction_flag = 1;
constexpr std::size_t entry_header_bytes = 8;
constexpr raftkit::i64 nanoseconds_per_ms = 1'000'000;
// The leader commits one clock entry per millisecond while expired keys remain. Requests wait while
// such an entry is applied, so each frees only a few keys.
constexpr raftkit::i64 keys_freed_per_clock_entry = 32;

// What one command makes of the state, and its reply, or that there is too much to say: entries
// must not cost each node more memory than it has.
void answer(const command_row& row, data_call call) {
    const std::size_t before = call.reply.size();
    row.data(call);
    if (!call.reply.too_large()) return;
    call.reply.take_back(before);
    call.reply.error("ERR the reply is larger than 64 MB: ask for less at a time");
}

// Whether all commands are there, whatever they are: a transaction's reply begins with their
// number.
bool whole(raftkit::byte_reader in, raftkit::u32 commands) {
    for (; commands > 0 && in.ok(); --commands) {
        in.take_bytes(4);
        for (raftkit::u32 left = in.take_u32(); left > 0 && in.ok(); --left)
            in.take_bytes(in.take_u32());
    }
    return in.ok();
}

}  // namespace

// The first keys of the batch's entries: memory is what a SET waits for.
void keyspace::prefetch(raftkit::command_range batch) {
    arguments_.clear();
    for (const raftkit::command& each : batch) {
        raftkit::byte_reader in(each.body);
        in.take_bytes(entry_header_bytes + 4);
        if (in.take_u32() < 2) continue;
        in.take_bytes(in.take_u32());
        const raftkit::byte_span key = in.take_bytes(in.take_u32());
        if (in.ok()) arguments_.push_back(raftkit::as_text(key));
    }
    values().prefetch(arguments_);
    if (!data_.expiries().empty()) data_.expiries().records().prefetch(arguments_);
}

// Every entry has a timestamp once the cluster has enabled request ids, which happens no later than
// its agreement on command version 1.
void keyspace::set_time(const raftkit::command& entry) {
    data_.now = {entry.now.ns / nanoseconds_per_ms, entry.unix_ns / nanoseconds_per_ms,
                 entry.at.index.value};
    clock_started_ |= entry.now != raftkit::instant{};
}

// Reads one command into `arguments_`, and returns its code.
raftkit::u8 keyspace::read_command(raftkit::byte_reader& in) {
    const raftkit::u8 code = in.take_u8();
    in.take_bytes(3);
    arguments_.clear();
    for (raftkit::u32 left = in.take_u32(); left > 0 && in.ok(); --left)
        arguments_.push_back(raftkit::as_text(in.take_bytes(in.take_u32())));
    return code;
}

// Executes the pseudo-command `watch_check_code`. Returns true if no watched key has changed.
bool keyspace::release_watches(raftkit::byte_reader& in) {
    read_command(in);
    bool unchanged = true;
    for (std::size_t k = 0; k + 1 < arguments_.size(); k += 2) {
        raftkit::byte_reader index(raftkit::as_bytes(arguments_[k + 1]));
        unchanged &= data_.release_watch(arguments_[k], index.take_u64());
    }
    return unchanged;
}

// An entry that can't be read is the work of a newer version or of a bug; every node skips it in
// the same way.
void keyspace::execute(raftkit::byte_span entry) {
    raftkit::byte_reader in(entry);
    const raftkit::u8 version = in.take_u8(), protocol = in.take_u8(), flags = in.take_u8();
    in.take_u8();
    raftkit::u32 queued = in.take_u32();
    reply_writer reply(reply_, protocol);
    const bool transaction = (flags & transaction_flag) != 0;
    if (!in.ok() || version != entry_version || !(transaction ? whole(in, queued) : queued == 1)) {
        return reply.error(
            "ERR this node can't read the log entry: it is of another version of kvd");
    }
    if (transaction && queued > 0 && raftkit::byte_reader(in).take_u8() == watch_check_code) {
        if (!release_watches(in)) return reply.null_array();
        --queued;
    }
    if (transaction) reply.array(queued);
    for (; queued > 0; --queued) {
        const command_row* row = find_command(read_command(in));
        if (row == nullptr || !in.ok() || !arity_fits(*row, arguments_.size())) {
            reply.error("ERR this node does not know the command in the log entry");
            continue;
        }
        answer(*row, {data_, arguments_, reply});
    }
}

bool keyspace::frees_space(std::string_view entry) noexcept {
    raftkit::byte_reader in(raftkit::as_bytes(entry));
    in.take_bytes(4);
    for (raftkit::u32 queued = in.take_u32(); queued > 0 && in.ok(); --queued) {
        const command_row* row = find_command(static_cast<raftkit::u8>(in.take_u32()));
        const std::string_view name = row != nullptr ? row->name : "";
        if (name != "del" && name != "unlink" && name != "delifeq" && name != "flushall")
            return false;
        for (raftkit::u32 left = in.take_u32(); left > 0 && in.ok(); --left)
            in.take_bytes(in.take_u32());
    }
    return in.ok();
}

void keyspace::apply(raftkit::command_range batch, raftkit::reply_sink& out) {
    prefetch(batch);
    for (const raftkit::command& each : batch) {
        set_time(each);
        reply_.clear();
        execute(each.body);
        out.reply_if_awaited(each.at.index, raftkit::as_bytes(reply_));
        if (reply_.capacity() > reply_writer::bytes_max) std::string().swap(reply_);
    }
    data_.free_cleared();
}

void keyspace::on_due(const raftkit::command& entry) {
    set_time(entry);
    data_.remove_expired(keys_freed_per_clock_entry);
}

raftkit::result<database_image> keyspace::capture() const {
    // The first commands after the agreement can run while the clock is still 0.
    return database_image(data_,
                          clock_started_ || !data_.expiries().empty() || !data_.watches().empty());
}

raftkit::result<database_image> keyspace::capture_delta(const database_image& since) const {
    if (!since.is_extended()) return capture();
    return database_image(data_, since);
}

void keyspace::run(const command_row& row, words args, reply_writer& reply,
                   raftkit::instant now) const {
    // Handlers of reads change nothing; only they come here.
    auto& data = const_cast<database&>(data_);
    data.now = {.clock_ms = now.ns / nanoseconds_per_ms};
    answer(row, {data, args, reply});
}

// Appends `bytes` bytes to the entry, and returns their address.
std::byte* entry_writer::extend(std::size_t bytes) {
    size_ += bytes;
    if (size_ > bytes_.size()) bytes_.resize(size_);
    return reinterpret_cast<std::byte*>(bytes_.data()) + (size_ - bytes);
}

void entry_writer::begin(int protocol, bool transaction) {
    size_ = 0;
    commands_ = 0;
    const std::array<raftkit::u8, entry_header_bytes> header{
        entry_version, static_cast<raftkit::u8>(protocol),
        transaction ? transaction_flag : raftkit::u8{0}};
    std::memcpy(extend(header.size()), header.data(), header.size());
}

void entry_writer::add(const command_row& row, words args) { add(row.code, args); }

void entry_writer::add(raftkit::u8 code, words args) {
    std::byte* at = extend(bytes_of(args) - entry_header_bytes);
    const auto put_u32 = [&](std::size_t value) {
        raftkit::store_le(at, static_cast<raftkit::u32>(value));
        at += sizeof(raftkit::u32);
    };
    put_u32(code);
    put_u32(args.size());
    for (const std::string_view each : args) {
        put_u32(each.size());
        at = std::ranges::copy(raftkit::as_bytes(each), at).out;
    }
    raftkit::store_le(reinterpret_cast<std::byte*>(bytes_.data() + 4), ++commands_);
}

void entry_writer::add_watches(const watch_list& watches) {
    if (watches.empty()) return;
    std::vector<std::byte> indexes(watches.keys.size() * sizeof(raftkit::u64));
    std::byte* at = indexes.data();
    std::vector<std::string_view> args;
    for (const auto& [key, index] : watches.keys) {
        raftkit::store_le(at, index);
        args.insert(args.end(), {key, raftkit::as_text({at, sizeof index})});
        at += sizeof index;
    }
    // A failed watch of any key aborts the transaction.
    std::array<std::byte, sizeof watch_list::failed> failed{};
    raftkit::store_le(failed.data(), watch_list::failed);
    if (watches.was_rejected) args.insert(args.end(), {"", raftkit::as_text(failed)});
    add(watch_check_code, args);
}

std::size_t entry_writer::bytes_of(words args) {
    std::size_t bytes = entry_header_bytes + 8;
    for (const std::string_view each : args) bytes += 4 + each.size();
    return bytes;
}

}  // namespace kvd
