#pragma once
// The checks of conform/object_client.hpp that need the optional members of a fixture.

#include <optional>

#include <raftkit/concepts/object_client.hpp>
#include <raftkit/testing/conform/detail/space.hpp>
#include <raftkit/testing/conform/report.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Fixture, class Report>
class object_client_faults {
public:
    object_client_faults(Fixture& fixture, Report& report) : fixture_(fixture), report_(report) {}

    void run() {
        if constexpr (requires { fixture_.crash(1); }) {
            cut_power("put() of a new object is atomic and durable", {}, new_);
            cut_power("put() over an object is atomic and durable", old_, new_);
            cut_power("erase() is atomic and durable", old_, {});
        } else {
            RAFTKIT_NOT_CHECKED(report_, "power cuts", "no crash()");
        }
        if constexpr (requires { fixture_.fail(); }) {
            fail_write("put() reports a failed write", new_);
            fail_write("erase() reports a failed write", {});
        } else {
            RAFTKIT_NOT_CHECKED(report_, "failed writes", "no fail()");
        }
        if constexpr (requires { fixture_.fail_reads(); }) {
            fail_reads();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "failed reads", "no fail_reads()");
        }
        if constexpr (requires { fixture_.bytes_used(); }) {
            check_space();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "leaks of space", "no bytes_used()");
        }
    }

private:
    using content = std::optional<std::string>;  // of an object; empty if the object is missing

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    bool store(auto&& client, const content& wanted) {
        return bool(wanted ? client.put(name_, as_bytes(*wanted)) : client.erase(name_));
    }
    // Returns true if get() and, after a while, list() agree with `wanted`.
    bool holds(auto&& client, const content& wanted) {
        std::vector<std::byte> bytes(2 * round_bytes);
        const result<u64> got = client.get(name_, 0, bytes);
        if (got && *got < bytes.size()) bytes.resize(*got);
        if (wanted ? !got || as_text(bytes) != *wanted : got.why().code != errc::not_found)
            return false;
        for (int attempt = 0; attempt < 100; ++attempt) {
            const auto names = client.list("conform/", "");
            if (names && *names == std::vector<std::string>(wanted ? 1 : 0, name_)) return true;
        }
        return false;
    }

    // The first rounds cut the power just after the call, because unsynced data may survive by
    // chance. The later ones cut it during the call, in growing steps until the call completes,
    // because a database makes hundreds of disk calls for one object.
    void cut_power(const char* name, const content& before, const content& after) {
        constexpr u32 rounds_after_call = 8, rounds = 40, rounds_max = 4096;
        bool ok = true, acknowledged = false;
        for (u32 round = 0; ok && round < (acknowledged ? rounds : rounds_max);
             round += 1 + round / rounds) {
            {
                auto client = fixture_.fresh();
                ok = store(client, before);
                if (round >= rounds_after_call) fixture_.crash(round - rounds_after_call);
                acknowledged = store(client, after);
                if (round < rounds_after_call) fixture_.crash(0);
            }
            auto client = fixture_.again();
            ok = ok && (holds(client, after) || (!acknowledged && holds(client, before)));
        }
        check(name, ok, "a power cut undid a successful call, or left a part of an object");
    }
    void fail_write(const char* name, const content& after) {
        auto client = fixture_.fresh();
        const bool stored = store(client, old_);
        fixture_.fail();
        const bool acknowledged = store(client, after);
        fixture_.mend();
        check(name, stored && (!acknowledged || holds(client, after)),
              "the call succeeded, but did not change the object");
    }
    // A call may still succeed from a cache.
    void fail_reads() {
        bool stored = store(fixture_.fresh(), old_);
        stored = stored && holds(fixture_.again(), old_);
        auto client = fixture_.again();
        fixture_.fail_reads();
        std::vector<std::byte> bytes(old_.size());
        const result<u64> got = client.get(name_, 0, bytes);
        const auto names = client.list("conform/", "");
        const bool erased = store(client, {});
        fixture_.mend();
        check("get() reports a failed read",
              stored && (got ? *got == bytes.size() && as_text(bytes) == old_
                             : got.why().code != errc::not_found),
              "get() returned not_found, too few bytes or wrong bytes; return errc::io");
        check("list() reports a failed read",
              names ? !names->empty() : names.why().code != errc::not_found,
              "list() returned no names or not_found; return errc::io");
        check("erase() does not mistake an unreadable object for a missing one",
              !erased || holds(client, {}), "erase() succeeded, but the object still exists");
    }
    void check_space() {
        auto client = fixture_.fresh();
        const auto replace = [&](u64 round) { return store(client, round % 2 == 0 ? old_ : new_); };
        check("put() frees the space of the object that it replaces",
              reuses_space(fixture_, replace), "a call failed, or bytes_used() kept growing");
        const auto put_and_erase = [&](u64 round) {
            const std::string name = name_ + std::to_string(round);
            return client.put(name, as_bytes(new_)) && client.erase(name);
        };
        check("erase() frees the space of the object", reuses_space(fixture_, put_and_erase),
              "a call failed, or bytes_used() kept growing");
    }

    Fixture& fixture_;
    Report& report_;
    const std::string name_ = "conform/object";
    const std::string old_ = std::string(round_bytes + 100, 'o'),
                      new_ = std::string(round_bytes, 'n');
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
