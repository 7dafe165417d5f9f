// The clients of ledger.cpp. Every mode also takes servers= and groups=.
//
//   ledger_client mode=load first= padding= interval_ms= lifetime_s= ballast=
//                 timeouts_ms=N,... [report=FILE]
//       Appends rows and reads the length until its standard input ends, and prints every call.
//       A call's id selects its timeout. With `report`, the client also runs a value_load, and
//       each line of its standard input has the arguments of set_pace().
//   ledger_client mode=erase group= count=
//       Expires the oldest rows, with commands that are marked as freeing space.
//   ledger_client mode=list group= [first= end=]
//       Prints a line for each page of the rows, or of a range of keys, with the fields of `page`.
//   ledger_client mode=fill first= end=
//       Stores the values of a range of keys as fast as it can, and prints each stored key.
//   ledger_client mode=shrink first= end=
//       Deletes the values of a range of keys, with commands that are marked as freeing space.

#include <malloc.h>
#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <cmath>
#include <cstdio>
#include <deque>
#include <fstream>
#include <mutex>
#include <optional>
#include <thread>

#include <raftkit/base/prng.hpp>
#include <raftkit/remote/client.hpp>

#include "ledger.hpp"

using namespace raftkit;
using namespace ledger_programs;

namespace {

using ledger_client = remote::client<api>;

u64 group_count() { return std::max<u64>(number("groups"), 1); }

void print_line(const std::string& line) {
    std::puts(line.c_str());
    std::fflush(stdout);
}

void wait_until_at_most(const std::atomic<u64>& in_flight, u64 limit) {
    while (in_flight > limit) sleep_until(monotonic_now() + milliseconds(1));
}

// Writes and reads small values on its own thread, and retries with a random, growing pause.
//
// It appends a line to the file `report` for each second of the monotonic clock: that second, the
// number of new calls, and a word BUCKET:COUNT for the calls that have succeeded. A bucket is four
// times the binary logarithm of the microseconds since the call's first attempt was due.
class value_load {
public:
    value_load(ledger_client& client, std::vector<duration> timeouts)
        : client_(client), timeouts_(std::move(timeouts)) {}

    // Starts `rate` calls per second whatever the replies, and further ones while fewer than
    // `in_flight_min` calls are incomplete.
    void set_pace(u64 rate, u64 in_flight_min) {
        rate_ = rate;
        in_flight_min_ = in_flight_min;
    }

private:
    static constexpr i64 second_ns = 1'000'000'000;
    static constexpr u64 retries_max = 3;

    struct call {
        instant began;
        u64 group, key;
        bool is_query;
        duration timeout;
        u64 retries = 0;
    };
    struct tally {
        u64 started = 0;
        std::map<long, u64> latencies;
    };

    void run(const std::stop_token& stop) {
        u64 calls_due = 0;  // In billionths of a call.
        for (instant last = monotonic_now(); !stop.stop_requested() || in_flight_ != 0;) {
            sleep_until(last + milliseconds(2));
            const instant now = monotonic_now();
            if (stop.stop_requested()) set_pace(0, 0);
            calls_due += rate_ * static_cast<u64>((now - last).ns);
            for (; calls_due >= u64{second_ns}; calls_due -= u64{second_ns}) start_call(last);
            for (u64 count = in_flight_; count < in_flight_min_; ++count) start_call(last);
            while (const std::optional<call> retry = take_retry(now)) send(*retry);
            if (now.ns / second_ns != last.ns / second_ns) {
                report_before(now.ns / second_ns);
                malloc_trim(0);  // The backlog of an outage would otherwise look like a leak.
            }
            last = now;
        }
        report_before(never.ns);
    }

    void start_call(instant due) {
        ++in_flight_;
        std::unique_lock hold(guard_);
        ++seconds_[due.ns / second_ns].started;
        const call made{due, random_.between(1, groups_), random_.below(first_large_key),
                        random_.below(5) == 0, timeouts_[random_.below(timeouts_.size())]};
        hold.unlock();
        send(made);
    }

    void send(const call& attempt) {
        const auto done = [this, attempt](const auto& reply) { complete(attempt, bool(reply)); };
        const auto group = client_.group(attempt.group);
        if (attempt.is_query)
            group.execute(find_values{attempt.key, attempt.key + 1}, attempt.timeout, done);
        else
            group.execute(put_value{attempt.key, value_of(attempt.key)}, attempt.timeout, done);
    }

    void complete(call attempt, bool succeeded) {
        const std::lock_guard hold(guard_);
        const instant now = monotonic_now();
        if (succeeded) {
            const double microseconds = static_cast<double>((now - attempt.began).ns) / 1000;
            ++seconds_[now.ns / second_ns].latencies[std::lround(4 * std::log2(microseconds))];
        } else if (attempt.retries < retries_max) {
            const u64 pause_ms = random_.below(u64{100} << attempt.retries++);
            retries_.emplace(now + milliseconds(static_cast<i64>(pause_ms)), attempt);
            return;
        }
        --in_flight_;
    }

    std::optional<call> take_retry(instant now) {
        const std::lock_guard hold(guard_);
        if (retries_.empty() || retries_.begin()->first > now) return std::nullopt;
        return retries_.extract(retries_.begin()).mapped();
    }

    void report_before(i64 second) {
        const std::lock_guard hold(guard_);
        while (!seconds_.empty() && seconds_.begin()->first < second) {
            const auto oldest = seconds_.extract(seconds_.begin());
            report_ << oldest.key() << ' ' << oldest.mapped().started;
            for (const auto& [bucket, count] : oldest.mapped().latencies)
                report_ << ' ' << bucket << ':' << count;
            report_ << std::endl;
        }
    }

    ledger_client& client_;
    const std::vector<duration> timeouts_;
    const u64 groups_ = group_count();
    std::atomic<u64> rate_{0}, in_flight_min_{0}, in_flight_{0};
    std::ofstream report_{arguments.at("report"), std::ios::app};
    std::mutex guard_;  // Protects the next three members.
    prng random_{number("first")};
    std::multimap<instant, call> retries_;
    std::map<i64, tally> seconds_;
    std::jthread thread_{[this](const std::stop_token& stop) { run(stop); }};
};

// Prints "ID append|length GROUP" before a call, and "ID OUTCOME REPLY_OR_ERROR" after it.
void record_call(ledger_client& client, u64 group, u64 id, const char* name, const auto& request,
                 const std::vector<duration>& timeouts, std::atomic<u64>& in_flight) {
    ++in_flight;
    print_line(std::to_string(id) + ' ' + name + ' ' + std::to_string(group));
    const duration timeout = timeouts[id % timeouts.size()];
    client.group(group).execute(request, timeout, [id, &in_flight](result<u64> reply) {
        if (reply) {
            print_line(std::to_string(id) + " done " + std::to_string(*reply));
        } else {
            const bool not_done = outcome_of(reply.why().code) == outcome::not_done;
            print_line(std::to_string(id) + (not_done ? " not_done " : " unknown ") +
                       to_string(reply.why()));
        }
        --in_flight;
    });
}

// Waits for `interval_ms`, or for a new pace. Returns false once the standard input has ended.
bool follow_input(int interval_ms, std::optional<value_load>& values) {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    if (poll(&input, 1, interval_ms) != 1) return true;
    u64 rate = 0, in_flight_min = 0;
    if (!(std::cin >> rate >> in_flight_min).ignore()) return false;
    values.value().set_pace(rate, in_flight_min);
    return true;
}

void run_load(ledger_client& client) {
    struct calls_in_flight {
        std::atomic<u64> commands{0}, queries{0};
    };
    std::deque<calls_in_flight> groups(group_count());
    const std::string padding(number("padding"), '.'), ballast(number("ballast"), ':');
    const auto interval_ms = static_cast<int>(number("interval_ms"));
    const auto lifetime_s = static_cast<u32>(number("lifetime_s"));
    std::vector<duration> timeouts;
    for (const std::string& each : split(arguments.at("timeouts_ms")))
        timeouts.push_back(milliseconds(std::stoll(each)));
    std::optional<value_load> values;
    // The last timeout outlasts every fault. With it, an outage would exhaust the client's calls.
    if (arguments.contains("report"))
        values.emplace(client, std::vector(timeouts.begin(), timeouts.end() - 1));
    (void)std::setvbuf(stdin, nullptr, _IONBF, 0);  // poll() does not see buffered input.
    for (u64 id = number("first"), round = 0; follow_input(interval_ms, values); ++round) {
        for (u64 group = 1; group <= groups.size(); ++group) {
            calls_in_flight& calls = groups[group - 1];
            if (calls.commands < 8) {
                const append request{{++id, text_of(id), ballast}, padding, lifetime_s};
                record_call(client, group, id, "append", request, timeouts, calls.commands);
            }
            if (calls.queries == 0 && round % 4 == 0)
                record_call(client, group, ++id, "length", length{}, timeouts, calls.queries);
        }
    }
    values.reset();
    for (const calls_in_flight& calls : groups) {
        wait_until_at_most(calls.commands, 0);
        wait_until_at_most(calls.queries, 0);
    }
}

void run_erase(ledger_client& client) {
    for (u64 left = number("count"); left != 0; --left)
        or_exit(client.group(number("group")).execute(erase_oldest{}, minutes(2)));
}

// Returns the number of ids in the page.
u64 print_page(ledger_client& client, const auto& query) {
    const page found = or_exit(client.group(number("group")).execute(query, minutes(2)));
    std::cout << found.member << ' ' << found.expired;
    for (const u64 id : found.ids) std::cout << ' ' << id;
    std::cout << '\n';
    return found.ids.size();
}

void run_list(ledger_client& client) {
    if (arguments.contains("first")) {
        constexpr u64 step = 50;
        for (u64 key = number("first"); key < number("end"); key += step)
            print_page(client, find_values{key, std::min(key + step, number("end"))});
        return;
    }
    for (u64 from = 0; print_page(client, read_page{from}) == page::rows_max;)
        from += page::rows_max;
}

void run_fill(ledger_client& client) {
    std::atomic<u64> in_flight{0};
    for (u64 key = number("first"); key < number("end"); ++key) {
        wait_until_at_most(in_flight, 15);
        ++in_flight;
        const auto done = [key, &in_flight](result<void> reply) {
            or_exit(reply);
            print_line(std::to_string(key));
            --in_flight;
        };
        client.group(key % group_count() + 1)
            .execute(put_value{key, value_of(key)}, minutes(5), done);
    }
    wait_until_at_most(in_flight, 0);
}

void run_shrink(ledger_client& client) {
    constexpr u64 step = 100;
    for (u64 key = number("first"); key < number("end"); key += step) {
        for (u64 group = 1; group <= group_count(); ++group)
            or_exit(client.group(group).execute(
                erase_values{key, std::min(key + step, number("end"))}, minutes(2)));
    }
}

}  // namespace

int main(int argc, char** argv) {
    read_arguments(argc, argv);
    const std::map<std::string, void (*)(ledger_client&)> modes{{"load", run_load},
                                                                {"erase", run_erase},
                                                                {"list", run_list},
                                                                {"fill", run_fill},
                                                                {"shrink", run_shrink}};
    remote::client_options options{.tls = certificates().remote};
    options.calls_max = 1'000'000;  // The backlog of a value_load must not crowd out the rows.
    ledger_client client = or_exit(remote::connect<api>(arguments.at("servers"), options));
    modes.at(arguments.at("mode"))(client);
}
