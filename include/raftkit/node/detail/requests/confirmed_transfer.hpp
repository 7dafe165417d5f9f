#pragma once
// A leadership transfer for operators. node::transfer() succeeds as soon as the leader steps down,
// although its target can still lose the election. This request also waits for the next leader.

#include <raftkit/base/detail/errors/admin.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// `Node` is a raftkit::node or a node_ref. The object deletes itself when it completes.
template <class Node>
class confirmed_transfer {
public:
    confirmed_transfer(Node& node, leadership_transfer& request) noexcept
        : node_(node), request_(request), old_term_(node.status().term) {
        transfer_.owner = pause_.owner = this;
        transfer_.to = request.to;
        transfer_.deadline = request.deadline;
        transfer_.finish = [](operation& self, error why, byte_span) noexcept {
            confirmed_transfer& owner = *static_cast<step<leadership_transfer>&>(self).owner;
            why ? owner.complete(why) : owner.check_leader(errc::timed_out);
        };
        pause_.at = {~u64{0}};  // This index is never applied, so the wait serves as a timer.
        pause_.finish = [](operation& self, error why, byte_span) noexcept {
            static_cast<step<applied_wait>&>(self).owner->check_leader(why.code);
        };
    }
    void start() noexcept {
        if constexpr (is_node) {
            node_.transfer(transfer_);
        } else {
            node_.submit(transfer_, operation::kind::transfer);
        }
    }

private:
    static constexpr bool is_node = requires { typename Node::machine_type; };
    template <class Request>
    struct step : Request {
        confirmed_transfer* owner = nullptr;
    };

    void check_leader(errc pause_result) noexcept {
        const node_status now = node_.status();
        if (now.leader && now.term > old_term_) {
            if (request_.to ? now.leader == request_.to : now.leader != now.self)
                return complete({});
            return complete(
                {errc::invalid_change, 0, admin_errors.transfer_lost, now.leader.value});
        }
        if (pause_result == errc::stopped || monotonic_now() >= request_.deadline) {
            return complete({errc::outcome_unknown, 0, admin_errors.transfer_unconfirmed,
                             static_cast<u64>(pause_result)});
        }
        pause_.deadline = monotonic_now() + milliseconds(2);
        if constexpr (is_node) {
            node_.wait_applied(pause_);
        } else {
            node_.submit(pause_, operation::kind::wait_applied);
        }
    }
    void complete(error why) noexcept {
        leadership_transfer& request = request_;
        delete this;
        request.finish(request, why, {});
    }

    Node& node_;
    leadership_transfer& request_;
    term_t old_term_;
    step<leadership_transfer> transfer_;
    step<applied_wait> pause_;
};

template <class Node>
void transfer_and_confirm(Node& node, leadership_transfer& request) {
    (new confirmed_transfer<Node>(node, request))->start();
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
