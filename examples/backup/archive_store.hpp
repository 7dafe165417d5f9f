#pragma once
// The store of the archive: a bucket, sealed if there are keys. To a store a piece of log is a
// snapshot, so the whole past is. A program that always has keys needs only `sealed_store`; the
// rest is here because this one learns from its command line whether it has.

#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/object.hpp>

#include "keys.hpp"

namespace backup {

template <class Bucket>
using sealed_store = coded<object_snapshots<Bucket>, codec::sealed<keys>>;

// Reads both kinds, so that a past may begin without keys and go on with them. It never goes the
// other way: list() fails without the keys, and an archive writes nothing before it has listed.
template <class Bucket>
class archive_store : public sealed_store<Bucket> {
    using sealed = sealed_store<Bucket>;
    using plain = store_decorator<object_snapshots<Bucket>>;

public:
    class writer {
    public:
        explicit writer(typename plain::writer inner) : inner_(std::move(inner)) {}
        explicit writer(typename sealed::writer inner) : inner_(std::move(inner)) {}

        result<void> begin_section(const section_meta& of) {
            return std::visit([&](auto& to) { return to.begin_section(of); }, inner_);
        }
        result<void> write(const chunk& piece) {
            return std::visit([&](auto& to) { return to.write(piece); }, inner_);
        }
        result<snapshot_manifest> publish() {
            return std::visit([](auto& to) { return to.publish(); }, inner_);
        }

    private:
        std::variant<typename plain::writer, typename sealed::writer> inner_;
    };

    archive_store(const Bucket& bucket, object_options options, const keys& with)
        : sealed(object_snapshots<Bucket>(bucket, std::move(options)), codec::sealed<keys>(with)),
          seals_(with.given()) {}

    // It needs no key, so that list_as_stored() can say which are missing.
    result<store_report> recover(const identity& who) { return plain::recover(who); }
    result<writer> create(const snapshot_manifest& asked) {
        const auto wrapped = [](auto made) {
            return made ? result<writer>(writer(std::move(*made))) : result<writer>(made.why());
        };
        return seals_ ? wrapped(sealed::create(asked)) : wrapped(plain::create(asked));
    }
    // What can be known without keys: for key_of().
    result<std::vector<snapshot_manifest>> list_as_stored() { return plain::list(); }

private:
    bool seals_;
};

}  // namespace backup
