// Fuzzes the index of a directory snapshot, whose paths may come from a peer or a backup.
#include "fuzz.hpp"

#include <filesystem>

#include <raftkit/snapshot/detail/directory/index.hpp>

using namespace raftkit;

namespace {

// Uses the standard library's path parser, which is independent of the decoder's check.
void check_relative_path(const std::string& text) {
    FUZZ_PROPERTY(!text.empty() && text.size() <= detail::relative_path_bytes_max);
    const std::filesystem::path path(text);
    FUZZ_PROPERTY(path.is_relative() && path.lexically_normal().native() == text);
    for (const auto& name : path) FUZZ_PROPERTY(!name.empty() && name != "." && name != "..");
}

void run_directory(byte_span input) {
    const fuzz::exact_copy held(input);
    const auto index = detail::decode_directory_index(held.text());
    if (!index) {
        const bool has_magic = held.text().starts_with(detail::directory_index_magic);
        FUZZ_PROPERTY(index.why().code == (has_magic ? errc::corrupt : errc::incompatible));
        return;
    }
    for (const std::string& each : index->directories) check_relative_path(each);
    for (const auto& each : index->files) check_relative_path(each.path);
    // The encoder puts all directories first, but the decoder accepts them between the files.
    const std::string encoded = detail::encode_directory_index(*index);
    FUZZ_PROPERTY(encoded.size() == input.size());
    FUZZ_PROPERTY(!index->directories.empty() || encoded == held.text());
    const auto again = detail::decode_directory_index(encoded);
    FUZZ_PROPERTY(again && detail::encode_directory_index(*again) == encoded);
}

std::vector<fuzz::seed> directory_seeds() {
    const auto encode = [](const detail::directory_index& index) {
        return fuzz::bytes_of(detail::encode_directory_index(index));
    };
    return {{"nested", encode({{"a", "a/.-"}, {{"a/.-/7.sst", true}, {"CURRENT"}}})},
            {"dots", encode({{}, {{"...", true}, {".a"}}})},
            {"long", encode({{}, {{std::string(detail::relative_path_bytes_max + 1, 'a')}}})}};
}

}  // namespace

extern "C" const fuzz::target directory_target;
const fuzz::target directory_target{"directory", run_directory, nullptr, directory_seeds};
