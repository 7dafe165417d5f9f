#pragma once
// A simulated bucket, and sim_objects, the ObjectClient that reaches it. As strict as a real one
// may be, and stricter: it refuses names and sizes that some bucket would refuse, and remembers
// what no careful user does, such as asking for no bytes. It lists a few names at a time, and as
// late as it is told; it fails, loses answers, and ends the process between any two calls.

#include <algorithm>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include <raftkit/concepts/object_client.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace testing {

enum class bucket_call : u8 { put, get, list, erase };

class sim_bucket {
public:
    sim_bucket() = default;
    sim_bucket(sim_bucket&&) = delete;  // clients point to it

    u32 page = 3;  // names that a listing gives at once
    u64 late = 0;  // calls until a listing knows of a change
    u64 object_bytes_max = 64u << 20;

    // The nth call from now (1: the next) is the end of the process; `happens`: in the bucket, but
    // nobody hears of it. All further calls fail, until restart().
    void crash_at(u64 nth, bool happens) noexcept {
        crash_in_ = nth;
        crash_happens_ = happens;
    }
    void restart() noexcept {
        crash_in_ = 0;
        crashed_ = false;
    }
    bool crashed() const noexcept { return crashed_; }
    // The nth call of that kind from now fails, and `times - 1` after it.
    void fail(bucket_call kind, u64 nth, errc how, u64 times = 1, bool happens = false) {
        faults_.push_back({kind, nth, times, how, happens});
    }

    u64 calls() const noexcept { return calls_; }
    std::vector<std::string> names() const {
        std::vector<std::string> all;
        for (const auto& [name, one] : objects_) {
            if (one.there) all.push_back(name);
        }
        return all;
    }
    // Of an object that is there, to be damaged.
    std::vector<std::byte>& bytes_of(const std::string& name) { return objects_.at(name).bytes; }
    const std::string& complaint() const noexcept { return complaint_; }  // the first one

private:
    friend class sim_objects;
    struct object {
        std::vector<std::byte> bytes;
        bool there = false;
        u64 changed = 0;  // by which call it came or went
    };
    struct fault {
        bucket_call kind;
        u64 nth, times;
        errc how;
        bool happens;
    };
    struct verdict {
        error why;
        bool happens = true;
    };

    verdict begin(bucket_call kind, const std::string& name);
    void complain(const char* what, const std::string& name) {
        if (complaint_.empty()) complaint_ = std::string(what) + ": " + name;
    }

    mutable std::mutex guard_;
    std::map<std::string, object> objects_;  // those that are gone, too
    std::vector<fault> faults_;
    std::string complaint_;
    u64 calls_ = 0, crash_in_ = 0;
    bool crash_happens_ = false, crashed_ = false;
};

inline sim_bucket::verdict sim_bucket::begin(bucket_call kind, const std::string& name) {
    ++calls_;
    if (!is_object_name(name)) complain("some object stores reject this name", name);
    if (crashed_) return {{errc::io, 0, "sim_bucket: the process is dead"}, false};
    if (crash_in_ != 0 && --crash_in_ == 0) {
        crashed_ = true;
        return {{errc::io, 0, "sim_bucket: the process died"}, crash_happens_};
    }
    for (fault& each : faults_) {
        if (each.kind != kind || each.times == 0) continue;
        if (each.nth > 1) {
            --each.nth;
            continue;
        }
        --each.times;
        return {{each.how, 0, "sim_bucket: injected failure"}, each.happens};
    }
    return {};
}

// A cheap copyable handle; the bucket must outlive it.
class sim_objects {
public:
    explicit sim_objects(sim_bucket& of) noexcept : of_(&of) {}

    result<void> put(const std::string& name, byte_span bytes) {
        const std::lock_guard hold(of_->guard_);
        const sim_bucket::verdict how = of_->begin(bucket_call::put, name);
        if (bytes.size() > of_->object_bytes_max)
            return error{errc::too_large, 0, "sim_bucket.put", bytes.size()};
        if (how.happens) {
            sim_bucket::object& one = of_->objects_[name];
            one.bytes.assign(bytes.begin(), bytes.end());
            if (!one.there) one.changed = of_->calls_;
            one.there = true;
        }
        return how.why;
    }
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) {
        const std::lock_guard hold(of_->guard_);
        const sim_bucket::verdict how = of_->begin(bucket_call::get, name);
        if (how.why) return how.why;
        const auto found = of_->objects_.find(name);
        if (into.empty()) of_->complain("get() was called with an empty buffer", name);
        if (found == of_->objects_.end() || !found->second.there)
            return error{errc::not_found, 0, "sim_bucket.get"};
        const byte_span bytes = found->second.bytes;
        if (offset >= bytes.size()) return u64{0};
        const byte_span part = bytes.subspan(std::size_t(offset));
        const std::size_t size = std::min(into.size(), part.size());
        std::copy_n(part.begin(), size, into.begin());
        return u64{size};
    }
    result<std::vector<std::string>> list(const std::string& prefix, const std::string& after) {
        const std::lock_guard hold(of_->guard_);
        const sim_bucket::verdict how = of_->begin(bucket_call::list, prefix);
        if (how.why) return how.why;
        std::vector<std::string> names;
        auto at =
            after < prefix ? of_->objects_.lower_bound(prefix) : of_->objects_.upper_bound(after);
        for (; at != of_->objects_.end() && at->first.starts_with(prefix); ++at) {
            const bool known = of_->calls_ - at->second.changed > of_->late;
            if (at->second.there == known && names.size() < of_->page) names.push_back(at->first);
        }
        return names;
    }
    result<void> erase(const std::string& name) {
        const std::lock_guard hold(of_->guard_);
        const sim_bucket::verdict how = of_->begin(bucket_call::erase, name);
        const auto found = of_->objects_.find(name);
        if (how.happens && found != of_->objects_.end() && found->second.there) {
            found->second.there = false;
            found->second.changed = of_->calls_;
        }
        return how.why;
    }

private:
    sim_bucket* of_;
};
static_assert(object_client<sim_objects>);

}  // namespace testing
RAFTKIT_NAMESPACE_END
