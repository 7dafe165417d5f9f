#pragma once
// The snapshot store of the backup archive. It writes to a bucket, and encrypts the data if
// encryption keys are given. Chunks of the log are stored as snapshots, so they are encrypted too.
// An application that always has keys needs only `sealed_store`. The rest of this file exists
// because the command line decides whether there are keys.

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

/// Reads both plain and encrypted snapshots, so encryption can be enabled for an existing backup
/// history. Encryption cannot be disabled again, because list() then fails without the keys, and an
/// archive always calls list() before it writes.
template <class Bucket>
class archive_store : public sealed_store<Bucket> {
    using sealed = sealed_store<Bucket>;
    using plain = store_decorator<object_snapshots<Bucket>>;

public:
    class writer {
    public:
        explicit writer(typename plain::writer inner) : inner_(std::move(inner)) {}
        explicit writer(typename sealed::writer inner) : inner_(std::move(inner)) {}

        result<void> begin_section(const section_meta& section) {
            return std::visit([&](auto& to) { return to.begin_section(section); }, inner_);
        }
        result<void> write(const chunk& data) {
            return std::visit([&](auto& to) { return to.write(data); }, inner_);
        }
        result<snapshot_manifest> publish() {
            return std::visit([](auto& to) { return to.publish(); }, inner_);
        }

    private:
        std::variant<typename plain::writer, typename sealed::writer> inner_;
    };

    archive_store(const Bucket& bucket, object_options options, const keys& cipher_keys)
        : sealed(object_snapshots<Bucket>(bucket, std::move(options)),
                 codec::sealed<keys>(cipher_keys)),
          encrypts_(cipher_keys.has_keys()) {}

    /// Recovers the store without decrypting anything. This works even if an encryption key is
    /// missing, so that list_as_stored() can then show which keys are needed.
    result<store_report> recover(const identity& who) { return plain::recover(who); }
    result<writer> create(const snapshot_manifest& manifest) {
        const auto wrapped = [](auto created) {
            return created ? result<writer>(writer(std::move(*created)))
                           : result<writer>(created.why());
        };
        return encrypts_ ? wrapped(sealed::create(manifest)) : wrapped(plain::create(manifest));
    }
    /// Lists the manifests without decrypting them. key_id_of() reads the id of the encryption key
    /// from such a manifest.
    result<std::vector<snapshot_manifest>> list_as_stored() { return plain::list(); }

private:
    bool encrypts_;
};

}  // namespace backup
