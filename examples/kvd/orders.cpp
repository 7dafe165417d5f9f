// SNAPSHOT, RAFT TRANSFER and changes of the members: operations of the node with results of their
// own, answered through a request, so that their replies keep their place.

#include <memory>

#include <raftkit/base/error_text.hpp>
#include <raftkit/core/configuration_change.hpp>
#include <serving/member_changes.hpp>

#include "session.hpp"

namespace kvd {

namespace {

// Node operations with results of their own, answered through a request.
struct snapshot_request : raftkit::snapshot_ticket {
    request* of = nullptr;
};
struct transfer_request : raftkit::leadership_transfer {
    request* of = nullptr;
};
struct change_request : raftkit::membership_change {
    request* of = nullptr;
};

struct replace_request : raftkit::member_care::replacement {
    request* of = nullptr;
};

void answer_by(request& one, raftkit::error why, const std::string& reply) {
    one.finish(one, why, raftkit::as_bytes(reply));
}

}  // namespace

void session::begin_snapshot() {
    auto* asked = new snapshot_request;
    asked->of = &add_request(request::what_for::snapshot);
    asked->finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
        const std::unique_ptr<snapshot_request> done(static_cast<snapshot_request*>(&self));
        // Nothing to save yet is an answer: the old index, 0 without any.
        if (done->nothing_new || why.code == raftkit::errc::no_snapshot) why = {};
        answer_by(*done->of, why, ":" + std::to_string(done->id.at.index.value) + "\r\n");
    };
    group_->snapshot(*asked);
}

void session::begin_transfer(raftkit::node_id to) {
    auto* asked = new transfer_request;
    asked->of = &add_request(request::what_for::transfer);
    asked->to = to;
    asked->deadline = server_->deadline();
    asked->finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
        const std::unique_ptr<transfer_request> done(static_cast<transfer_request*>(&self));
        answer_by(*done->of, why, "+OK\r\n");
    };
    group_->transfer(*asked);
}

void session::begin_raise() {
    auto* asked = new change_request;
    asked->of = &add_request(request::what_for::change);
    asked->deadline = server_->deadline();
    asked->finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
        const std::unique_ptr<change_request> done(static_cast<change_request*>(&self));
        // Another raise may have been committed since the command arrived.
        if (why.code == raftkit::errc::invalid_change && done->of->group->has_all_features())
            why = {};
        answer_by(*done->of, why, "+OK\r\n");
    };
    group_->raise_level(*asked);
}

void session::begin_replacement(raftkit::node_id gone, raftkit::node_id fresh, std::string at) {
    auto* asked = new replace_request;
    asked->of = &add_request(request::what_for::change);
    asked->gone = gone;
    asked->fresh = fresh;
    asked->address = std::move(at);
    asked->deadline = server_->deadline();
    asked->finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
        const std::unique_ptr<replace_request> done(static_cast<replace_request*>(&self));
        const bool open =
            why.code == raftkit::errc::outcome_unknown || why.code == raftkit::errc::timed_out;
        if (!open) return answer_by(*done->of, why, "+OK\r\n");
        std::string advice;
        reply_writer(advice, done->of->protocol).error("TRYAGAIN " + to_string(why));
        answer_by(*done->of, {}, advice);
    };
    group_->replace_member(*asked);
}

void session::begin_change(raftkit::configuration next, bool force) {
    auto* asked = new change_request;
    asked->of = &add_request(request::what_for::change);
    asked->next = std::move(next);
    asked->force = force;
    asked->deadline = server_->deadline();
    asked->finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
        const std::unique_ptr<change_request> done(static_cast<change_request*>(&self));
        if (why.where == raftkit::core::no_majority_answers) {
            std::string refusal;
            reply_writer(refusal, done->of->protocol)
                .error("ERR " + serving::no_quorum_text(
                                    why.detail,
                                    (done->of->group->raft_command() + " STATUS").c_str(),
                                    "FORCE at the end of the command"));
            return answer_by(*done->of, {}, refusal);
        }
        answer_by(*done->of, why, "+OK\r\n");
    };
    group_->change_members(*asked);
}

}  // namespace kvd
