// Fills a session table, and writes what happened (`outcomes`) and the sections of a snapshot
// (`once`, `state`) to the current directory. ../data/0.2-replies.tar.zst has the files of two
// processes that were built with the headers of 0.2.
#include <fstream>

#include "member.hpp"

int main() {
    compat::replica<compat::ticket_dispenser> one;
    one.agree_on(raftkit::core::trait_keyed);
    std::ofstream("outcomes") << one.fill_table();
    const auto sections = one.save();
    std::ofstream("once", std::ios::binary) << raftkit::as_text(sections.at(0));
    std::ofstream("state", std::ios::binary) << raftkit::as_text(sections.at(1));
}
