#pragma once
// The bottlenecks of the overload benchmark. They all sleep instead of computing, so that the
// clients have enough CPU time to offer many times the capacity.

namespace bench::overload {

/// A device that does one piece of work at a time. Not thread-safe.
class device {
public:
    /// Sleeps for `seconds`. A late wake-up shortens the next sleeps, so the device's capacity
    /// depends little on other processes.
    void work(double seconds);

private:
    double owed_ = 0;
};

/// Makes each fdatasync() of this process take `seconds`, plus `seconds_per_byte` for the bytes
/// that were written to the file since its last sync. Writing zeros costs nothing, so that the log
/// can preallocate its segments. Call it before any thread starts.
void slow_down_disk(double seconds, double seconds_per_byte);

/// Starts threads that relay the connections to the loopback port `from` to the port `to`. Each
/// direction of a connection is one link, on which a byte takes `seconds_per_byte`.
void start_slow_link(unsigned from, unsigned to, double seconds_per_byte);

}  // namespace bench::overload
