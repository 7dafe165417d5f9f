#pragma once
// The boundary around the application code that changes no state: reads, queries and validations.
// An exception fails only that call. port/detail/machine_call.hpp guards the code that does.

#include <exception>
#include <string_view>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/detail/errors/service.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

[[gnu::cold]] inline error exception_error(std::string_view text) noexcept {
    return about({errc::invalid_option, 0, service_errors.threw},
                 text.substr(0, subject_bytes_max));
}

/// Returns `call()`, which is an error or a result. If it throws, returns the exception's message.
template <class Call>
auto call_checked(const Call& call) noexcept -> decltype(call()) {
#if defined(__cpp_exceptions)
    try {
        return call();
    } catch (const std::exception& why) {
        return exception_error(why.what());
    } catch (...) {
        return exception_error("not a std::exception");
    }
#else
    return call();
#endif
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
