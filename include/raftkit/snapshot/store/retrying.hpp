#pragma once
// A store that tries again where that may help: after `io` and `timed_out`, never after an answer
// that stays the same. For stores behind a network; a node backs off from a save that failed, and
// makes a new one, without it.
//
//   call   ─▶ fails ─▶ wait `delay` ─▶ the same call ─▶ ...                at most `attempts`
//   writer ─▶ fails, and that is its end ─▶ wait ─▶ a fresh one gets what the last one had ─▶ ...
//
// For that a writer remembers its chunks, up to `remembered_bytes_max`. The error of a larger
// snapshot stays, and that of an install which went on with what somebody else had staged. The work
// thread waits meanwhile.

#include <atomic>
#include <optional>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/snapshot/store/decorator.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct retry_options {
    u32 attempts = 3;                      // of a call, or of a whole writer; the first one counts
    duration delay = seconds(1);           // before each further one
    u64 remembered_bytes_max = 64u << 20;  // of a snapshot that is being written

    result<void> validate() const noexcept {
        if (attempts != 0 && delay >= duration{}) return {};
        return detail::option_errors.retrying.with(attempts, delay);
    }
};

class retried_calls {
public:
    explicit retried_calls(const retry_options& numbers, store_clock clock) noexcept
        : options(numbers), clock_(clock) {}

    template <class Call>
    auto operator()(store_call what, u64, Call&& call) -> decltype(call()) {
        if (const result<void> valid = options.validate(); !valid) return valid.why();
        auto made = call();
        for (u32 failed = 1; !made && another(made.why(), failed); ++failed) {
            made = call();
            // The one before did remove it, and did not live to say so.
            if constexpr (std::is_same_v<decltype(made), result<void>>) {
                const bool removes = what == store_call::remove || what == store_call::quarantine;
                if (removes && made.why().code == errc::not_found) return result<void>();
            }
        }
        return made;
    }
    // Whether there is another attempt after so many that failed. Waits for it.
    bool another(error why, u32 failed) noexcept {
        if (why.code != errc::io && why.code != errc::timed_out) return false;
        const bool left = failed < options.attempts;
        (left ? retries : exhausted).fetch_add(1, std::memory_order_relaxed);
        if (left) clock_.sleep_until(clock_.now() + options.delay);
        return left;
    }

    const retry_options options;
    std::atomic<u64> retries{0}, exhausted{0};

private:
    store_clock clock_;
};

template <>
inline constexpr bool detail::ignores_chunks<retried_calls> = true;

template <class Store>
class retrying : public store_decorator<Store, retried_calls> {
public:
    class writer;

    /// If `options` is out of range, every call fails with `invalid_option`, and so does opening a
    /// node with this store.
    explicit retrying(Store inner, const retry_options& options = {}, store_clock clock = {})
        : store_decorator<Store, retried_calls>(std::move(inner), options, clock) {}
    result<writer> create(const snapshot_manifest& asked) {
        return this->template created<writer>(asked, asked);
    }
    // Any thread, also of a copy while a node has the store.
    u64 retries() const noexcept { return this->home_->how.retries; }
    u64 exhausted() const noexcept { return this->home_->how.exhausted; }  // errors that stayed
};

template <class Store>
class retrying<Store>::writer : public writer_decorator<Store, retried_calls> {
    using base = writer_decorator<Store, retried_calls>;
    using inner_writer = typename Store::writer;

public:
    writer(decorated_home<Store, retried_calls> home, inner_writer inner, snapshot_manifest asked)
        : base(std::move(home), std::move(inner)), asked_(std::move(asked)) {}

    result<void> begin_section(const section_meta& of) {
        const result<void> begun = insist([&] { return inner_.begin_section(of); });
        if (begun && repeatable_) had_.push_back({of, {}});
        return begun;
    }
    result<void> write(const chunk& piece) {
        const result<void> written = insist([&] { return inner_.write(piece); });
        if (!written || !repeatable_) return written;
        had_bytes_ += piece.bytes.size();
        if (had_bytes_ > home_->how.options.remembered_bytes_max) {
            forget();
        } else {
            had_.push_back({std::nullopt,
                            {piece.section, piece.offset, piece.bytes.share(), piece.end_of_section,
                             piece.end}});
        }
        return written;
    }
    result<snapshot_manifest> publish() {
        return insist([&] { return inner_.publish(); });
    }
    result<u64> recheck()
        requires resumable_writer<inner_writer>
    {
        const result<u64> looked = insist([&] { return inner_.recheck(); });
        if (looked && *looked != 0 && had_.empty()) forget();  // it has what we never saw
        return looked;
    }
    void took(duration time) noexcept
        requires timed_writer<inner_writer>
    {
        asked_.took = time;
        inner_.took(time);
    }

private:
    using base::home_;
    using base::inner_;
    struct step {
        std::optional<section_meta> begins;  // or it is a chunk
        chunk piece;
    };

    template <class Call>
    auto insist(Call&& call) -> decltype(call()) {
        if (ended_)
            return error{errc::invalid_option, 0, detail::store_errors.retrying_writer_ended};
        auto made = call();
        while (!made && begin_again(made.why())) made = call();
        if (made) return made;
        ended_ = true;
        forget();
        return made;
    }
    bool begin_again(error why) {
        while (why && home_ != nullptr && repeatable_ && home_->how.another(why, ++failed_)) {
            {
                [[maybe_unused]] const inner_writer ended = std::move(inner_);
            }
            why = catch_up();
            if (!why) return true;
        }
        return false;
    }
    error catch_up() {
        result<inner_writer> fresh = home_->store.create(asked_);
        if (!fresh) return fresh.why();
        inner_ = std::move(*fresh);
        if constexpr (resumable_writer<inner_writer>) {
            for (u64 looked = 1; looked != 0;) {
                const result<u64> more = inner_.recheck();
                if (!more) return more.why();
                looked = *more;
            }
        }
        if constexpr (timed_writer<inner_writer>) inner_.took(asked_.took);
        for (const step& each : had_) {
            const result<void> done =
                each.begins ? inner_.begin_section(*each.begins) : inner_.write(each.piece);
            if (!done) return done.why();
        }
        return {};
    }
    void forget() noexcept {
        repeatable_ = false;
        had_.clear();
    }

    snapshot_manifest asked_;
    std::vector<step> had_;
    u64 had_bytes_ = 0;
    u32 failed_ = 0;
    bool repeatable_ = true, ended_ = false;
};

RAFTKIT_NAMESPACE_END
