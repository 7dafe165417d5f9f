// Prints every sample frame that a release knows, as a line of text followed by a line of hex.
// record.sh compiles it with the headers of that release.
#include <cstdio>

#include "frames.hpp"
#if __has_include(<raftkit/transport/wire/notes.hpp>)
#include "frames_v2.hpp"
#endif
#if __has_include(<raftkit/transport/detail/wire/tagged.hpp>)
#include "frames_v3.hpp"
#endif
#if __has_include(<raftkit/remote/detail/command_protocol.hpp>)
#include "frames_0_4.hpp"
#endif
#if RAFTKIT_VERSION >= 500
#include "frames_0_5.hpp"
#endif

int main() {
    const compat::known_frames known;
    for (const raftkit::wire_frame& each : known.all())
        std::printf("%s\n  %s\n", compat::told(each).c_str(),
                    compat::hex(compat::encoded(each)).c_str());
#if __has_include(<raftkit/transport/wire/notes.hpp>)
    const compat::v2::known_frames added;
    for (const compat::v2::sample& each : added.all())
        std::printf("%s\n  %s\n", each.words.c_str(), compat::hex(each.bytes).c_str());
#endif
#if __has_include(<raftkit/transport/detail/wire/tagged.hpp>)
    const compat::v3::known_frames of_0_3;
    for (const raftkit::buffer& each : of_0_3.all())
        std::printf("%s\n  %s\n", compat::v3::decode_and_describe(each).c_str(),
                    compat::hex(each.bytes()).c_str());
#endif
#if __has_include(<raftkit/remote/detail/command_protocol.hpp>)
    for (const raftkit::buffer& each : compat::of_0_4::known_frames())
        std::printf("%s\n  %s\n", compat::of_0_4::decode_and_describe(each).c_str(),
                    compat::hex(each.bytes()).c_str());
#endif
#if RAFTKIT_VERSION >= 500
    for (const raftkit::buffer& each : compat::of_0_5::known_frames())
        std::printf("%s\n  %s\n", compat::of_0_5::decode_and_describe(each).c_str(),
                    compat::hex(each.bytes()).c_str());
#endif
}
