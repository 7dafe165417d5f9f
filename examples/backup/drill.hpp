#pragma once
// Who has never restored a backup has none: a node lives, makes a mistake and loses its disk, and
// new ones begin with what the bucket has. Each finds the rows of its time, or the drill fails.

#include <atomic>
#include <cstdio>
#include <filesystem>
#include <limits>

#include <raftkit/testing/conform/object_client.hpp>

#include "backup.hpp"

namespace backup {

inline constexpr restore_target newest{.unix_ns = std::numeric_limits<i64>::max()};

// In names and a folder of its own, which it leaves empty.
template <class Bucket>
class drill_run {
public:
    drill_run(Bucket bucket, std::string folder, keys with = {})
        : bucket_(std::move(bucket)), folder_(std::move(folder)), keys_(std::move(with)) {}

    result<bool> run() {
        if (const error why = clean()) return why;
        std::filesystem::create_directories(folder_);
        const auto report = [this](const char* what, bool ok, const char*) {
            if (!conform::is_not_checked(what)) say(what, ok);  // A drill injects no faults.
        };
        conform::check_object_client(bucket_, prefix + std::string("/"), report);
        if (const error why = try_keys()) return why;
        if (const error why = live()) return why;
        std::filesystem::remove_all(folder_ + "/node");  // the disk is lost: log and snapshots
        auto pasts = find_pasts(bucket_, prefix, keys_);
        if (!pasts) return pasts.why();
        if (keys_.has_keys())
            say("all archived data is encrypted", !pasts->empty() && pasts->front().unsealed == 0);
        for (const moment& each : moments_) {
            if (const error why = begin_anew(*pasts, each)) return why;
        }
        const error why = clean();
        return why ? result<bool>(why) : result<bool>(sound_);
    }

private:
    using node = replicated<table>;
    using rows = std::map<std::string, std::string>;
    struct moment {
        const char* what;
        restore_target when;
        rows then;
    };
    static constexpr const char* prefix = "drill";

    void say(const char* what, bool ok) {
        std::printf("%s  %s\n", ok ? "ok  " : "FAIL", what);
        sound_ = sound_ && ok;
    }
    static void nap() { std::this_thread::sleep_for(std::chrono::milliseconds(10)); }

    // All at once: they share their way to the disk.
    static error write(node& to, int first, int last, const std::string& value) {
        const auto row = [&](int key) { return std::to_string(key) + "=" + value; };
        if (const auto leads = to.call(row(first), seconds(20)); !leads) return leads.why();
        std::atomic<int> left{last - first};
        error failed;  // on the loop, until none is left
        for (int key = first; key < last; ++key) {
            to.call(row(key), seconds(20), [&](error why, std::string_view) {
                if (why) failed = why;
                --left;
            });
        }
        while (left != 0) nap();
        return failed;
    }
    static result<rows> read(node& from) {
        return from.read([](const table& now) { return now.rows; }, seconds(20));
    }

    // On the loop: other threads get a status that may be a moment old.
    static result<index_t> applied(node& at) {
        return at.read([&](const table&) { return at.status().applied; }, seconds(20));
    }

    // Any key opens what it has just sealed. What counts is the real backup.
    error try_keys() {
        if (!keys_.has_keys()) return {};
        const auto real = find_pasts(bucket_, "raftkit", keys_);
        if (!real || real->empty()) return real.why();
        say("the keys decrypt the bucket's existing backup histories", !real->back().locked);
        return real->back().locked;
    }

    error live() {
        auto here = open_node(bucket_, folder_ + "/node", "", prefix, keys_);
        if (!here) return here.why();
        if (const error why = write(*here, 0, 1500, "right")) return why;
        auto right = read(*here);
        if (!right) return right.why();
        const result<index_t> then = applied(*here);
        if (!then) return then.why();
        moments_.push_back({"restore to an index", {.index = *then}, *right});
        moments_.push_back({"restore to a time", {.unix_ns = unix_ns()}, *right});
        if (const error why = write(*here, 700, 1600, "a mistake")) return why;
        auto last = read(*here);
        if (!last) return last.why();
        moments_.push_back({"restore the newest state", newest, *last});
        const result<index_t> end = applied(*here);
        return end ? wait_for_bucket(*end) : end.why();
    }
    error wait_for_bucket(index_t wanted) {
        for (const instant end = monotonic_now() + minutes(1); monotonic_now() < end; nap()) {
            const auto pasts = find_pasts(bucket_, prefix, keys_);
            if (!pasts) return pasts.why();
            if (!pasts->empty() && pasts->front().last() >= wanted) return {};
        }
        return {errc::timed_out, 0, "drill: the bucket does not get the log"};
    }

    // A new cluster with the state of that moment; it goes on from there.
    error begin_anew(std::vector<past<Bucket>>& pasts, const moment& of) {
        const std::string shelf = folder_ + "/shelf", fresh = folder_ + "/new";
        const auto snapshot = restore(pasts, of.when, shelf);
        if (!snapshot) return snapshot.why();
        {
            auto here = open_node(bucket_, fresh, *snapshot, prefix, keys_);
            if (!here) return here.why();
            if (const error why = write(*here, 5000, 5001, "new")) return why;
            auto now = read(*here);
            if (!now) return now.why();
            const bool goes_on = now->erase("5000") == 1;
            say(of.what, goes_on && *now == of.then);
        }
        std::filesystem::remove_all(fresh);
        std::filesystem::remove_all(shelf);
        return {};
    }

    error clean() {
        std::filesystem::remove_all(folder_);
        for (;;) {
            const auto names = bucket_.list(prefix + std::string("/"), "");
            if (!names || names->empty()) return names.why();
            for (const std::string& each : *names) {
                if (const auto gone = bucket_.erase(each); !gone) return gone.why();
            }
        }
    }

    Bucket bucket_;
    std::string folder_;
    keys keys_;
    std::vector<moment> moments_;
    bool sound_ = true;
};

// False: something came back that was not there, or did not come back.
template <class Bucket>
result<bool> drill(const Bucket& bucket, const std::string& folder, const keys& with = {}) {
    // The drill deletes its working directory, so it must not use the caller's directory itself.
    return drill_run<Bucket>(bucket, folder + "/raftkit-drill", with).run();
}

}  // namespace backup
