#pragma once
// How the text of an error is put together.

#include <algorithm>
#include <cstring>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/error_text.hpp>
#include <raftkit/base/impl/error_phrases.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A part of the kit, whose words come after a colon.
RAFTKIT_INLINE bool begins_with_part(std::string_view where) noexcept {
    return some_of(kit_places, [&](std::string_view place) { return where.starts_with(place); });
}
RAFTKIT_INLINE std::string_view without_part(std::string_view where) noexcept {
    const std::size_t colon = where.find(": ");
    return colon == where.npos ? std::string_view() : where.substr(colon + 2);
}

// Returns the first row of `phrase_tables` that matches the error, or null.
RAFTKIT_INLINE const placed_phrase* find_placed_phrase(const error& why) noexcept {
    const std::string_view where(why.where);
    for (const auto table : phrase_tables) {
        for (const placed_phrase& each : table) {
            if (each.only_if != nullptr && !each.only_if(why)) continue;
            const bool word = each.place.find_first_of(":./ ") == where.npos;
            if (word ? where == each.place : where.starts_with(each.place)) return &each;
        }
    }
    return nullptr;
}

// Returns the row of `cause_tables` for `where`, or null. `where` may end with details in
// parentheses that were added at run time, such as " (index 7)".
RAFTKIT_INLINE const plain_cause* find_plain_cause(std::string_view where) noexcept {
    for (const auto table : cause_tables) {
        for (const plain_cause& each : table) {
            if (!where.starts_with(each.where)) continue;
            const std::string_view rest = where.substr(each.where.size());
            if (rest.empty() || rest.starts_with(" (")) return &each;
        }
    }
    return nullptr;
}

RAFTKIT_INLINE std::string text_of_cause(const plain_cause& row, std::string_view where) {
    return std::string(row.text).append(where.substr(row.where.size()));
}

RAFTKIT_INLINE std::string reword_first_start(std::string_view where) {
    std::string text(where);
    for (const plain_cause& each : first_start_fragments) {
        if (const std::size_t at = text.find(each.where); at != text.npos)
            text.replace(at, each.where.size(), each.text);
    }
    return text;
}

class error_text {
public:
    explicit error_text(const error& why) : why_(why), subject_(subject_of(why)) {}

    [[gnu::cold]] std::string write() {
        const std::string_view where(why_.where);
        const placed_phrase* known = find_placed_phrase(why_);
        bool words = false;
        const bool memory = why_.code == errc::busy || why_.code == errc::no_space;
        phrase wording = phrase_of(why_.code, number_in(why_) != 0);
        if (known != nullptr) {
            wording = known->text;
        } else if (memory && where.find(" memory") != where.npos) {
            wording = {"out of memory", "Give the process more memory, or reduce its memory use"};
        } else {
            words = true;
        }
        add(wording.what);
        if (*wording.what == '\0') text_ = reword_first_start(where);
        if (words) add_words(where);
        // That somebody else has it is said in better words than the system's.
        if (why_.os != 0 && why_.os != EAGAIN) text_.append(": ").append(std::strerror(why_.os));
        const char* remedy = wording.remedy;
        if (*remedy == '\0') remedy = remedy_of(why_.os, where.starts_with("io/socket"));
        if (*remedy != '\0') text_ += ". ";
        add(remedy);
        return std::move(text_);
    }

private:
    void add_words(std::string_view where) {
        if (const plain_cause* row = find_plain_cause(where)) {
            if (*row->text != '\0') text_.append(": ").append(text_of_cause(*row, where));
            return;
        }
        // An option's name counts.
        if (why_.code != errc::invalid_option && begins_with_part(where))
            where = needs_words(why_.code) ? without_part(where) : "";
        if (!where.empty()) text_.append(": ").append(where);
    }

    [[gnu::cold]] void add(std::string_view words) {
        for (std::size_t at = 0; at < words.size(); ++at) {
            const std::size_t end = words[at] == '[' ? words.find(']', at) : words.npos;
            if (end == words.npos) {
                add(words[at]);
                continue;
            }
            std::string_view choice = words.substr(at + 1, end - at - 1);
            const std::size_t bar = std::min(choice.find('|'), choice.size());
            choice = subject_.empty() ? choice.substr(std::min(bar + 1, choice.size()))
                                      : choice.substr(0, bar);
            for (const char each : choice) add(each);
            at = end;
        }
    }
    [[gnu::cold]] void add(char each) {
        if (each == '#') {
            text_ += std::to_string(number_in(why_));
        } else if (each == '@') {
            text_ += subject_;
        } else {
            text_ += each;
        }
    }

    const error& why_;
    std::string subject_, text_;
};

RAFTKIT_INLINE std::string text_of_error(const error& why) { return error_text(why).write(); }

RAFTKIT_INLINE const char* kept_text(std::string_view text) noexcept {
    return subjects().keep(text);
}

RAFTKIT_INLINE std::string damage_words(const char* where) {
    if (const plain_cause* row = find_plain_cause(where); row != nullptr && *row->text != '\0')
        return text_of_cause(*row, where);
    std::string_view words(where);
    const bool sentence = words.find(": ") == words.npos && words.find(' ') != words.npos;
    if (!sentence && begins_with_part(words)) words = without_part(words);
    return std::string(words.empty() ? "the contents do not match their checksum" : words);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
