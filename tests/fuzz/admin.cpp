// Fuzzes the lines of the admin protocol, which carry both requests and replies.
#include "fuzz.hpp"

#include <raftkit/remote/admin_protocol.hpp>

namespace {

void run_admin(fuzz::byte_span input) {
    using namespace raftkit::remote::admin_protocol;
    const auto survives_encoding = [](const record& original) {
        const std::string line = original.encode();
        FUZZ_PROPERTY(line.find('\n') == line.size() - 1);
        return record::parse(line.substr(0, line.size() - 1)) == original;
    };
    const fuzz::exact_copy held(input);
    FUZZ_PROPERTY(survives_encoding(record("add").set("address", held.text().substr(0, 1000))));
    const std::optional<record> parsed = record::parse(held.text());
    if (!parsed) return;
    FUZZ_PROPERTY(input.size() < line_bytes_max && parsed->encode().size() <= input.size() + 1);
    FUZZ_PROPERTY(survives_encoding(*parsed));
    if (const raftkit::u64 id = parsed->number("id"))
        FUZZ_PROPERTY(parsed->text("id").ends_with(std::to_string(id)));
}

std::vector<fuzz::seed> admin_seeds() {
    return {{"add", fuzz::bytes_of("add id=18446744073709551615 address=[::1]:7004 group=7")},
            {"error", fuzz::bytes_of("error code=2 text=not%20the%20leader%0a")},
            {"snapshot", fuzz::bytes_of("snapshot")}};
}

}  // namespace

extern "C" const fuzz::target admin_target;
const fuzz::target admin_target{"admin", run_admin, nullptr, admin_seeds};
