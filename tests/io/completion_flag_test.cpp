#include <raftkit/io/detail/completion_flag.hpp>

#include <sys/resource.h>

#include <array>
#include <memory>
#include <thread>

#include <doctest/doctest.h>

using raftkit::detail::completion_flag;

TEST_CASE("a completion flag publishes earlier writes, and may be destroyed once wait() returns") {
    for (int round = 1; round <= 100; ++round) {
        auto flag = std::make_unique<completion_flag>();
        int value = 0;
        std::thread setter([&, &done = *flag] {
            value = round;
            done.set();
        });
        flag->wait();
        flag->wait();
        flag.reset();
        CHECK(value == round);
        setter.join();
    }
}

#ifdef RUSAGE_THREAD
TEST_CASE("a thread sleeps through the completions of other threads") {
    constexpr std::size_t others = 2000;
    struct exchange {
        completion_flag request, reply;
    };
    const auto exchanges = std::make_unique<std::array<exchange, others>>();
    completion_flag started, last;
    rusage before{}, after{};
    std::thread sleeper([&] {
        started.set();
        ::getrusage(RUSAGE_THREAD, &before);
        last.wait();
        ::getrusage(RUSAGE_THREAD, &after);
    });
    started.wait();
    std::thread server([&] {
        for (exchange& each : *exchanges) {
            each.request.wait();
            each.reply.set();
        }
    });
    for (exchange& each : *exchanges) {
        each.request.set();
        each.reply.wait();
    }
    last.set();
    server.join();
    sleeper.join();
    CHECK(after.ru_nvcsw - before.ru_nvcsw < 20);
}
#endif
