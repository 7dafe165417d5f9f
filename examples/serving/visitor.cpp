#include "visitor.hpp"

#include <raftkit/io/clock.hpp>

namespace serving {

visitor::visitor(gate& at, std::string host, std::function<void()> end)
    : gate_(&at), host_(std::move(host)), end_(std::move(end)) {
    log_out();
}

void visitor::log_out() {
    if (!needs_login()) return void(who_ = {"default", "", role::admin});
    who_ = {};
    if (place_.taken()) return;  // do not restart the login timeout
    input_ = 0;
    const raftkit::instant now = raftkit::monotonic_now();
    gate_->waiting.make_room(now);
    place_.take(gate_->waiting, now, end_);
}

void visitor::log_in(login given, std::function<void(bool right)> then) {
    place_.waits = true;
    attempt_ = std::make_shared<logins::attempt>();
    attempt_->given = std::move(given);
    attempt_->host = host_;
    attempt_->stands_last = [this](bool last) { place_.failed = last; };
    attempt_->then = [this, then = std::move(then)](const user* right) {
        attempt_ = nullptr;  // the caller in `logins` keeps the attempt alive during this call
        place_.waits = false;
        place_.failed = true;
        if (right != nullptr) {
            who_ = *right;
            place_.leave();
        }
        then(right != nullptr);
    };
    gate_->passwords.ask(attempt_);
}

bool visitor::log_in_by(std::string_view authorization, std::function<void()> then) {
    if (!needs_login()) return true;
    secret header(authorization);
    const bool known = !header.empty() && header == header_;
    who_ = known ? by_header_ : user{};
    std::optional<login> given = known ? std::nullopt : login_in(authorization);
    if (!given) return true;
    log_in(std::move(*given),
           [this, header = std::move(header), then = std::move(then)](bool right) {
               if (right) {
                   header_ = header;
                   by_header_ = who_;
               }
               then();
           });
    return false;
}

bool visitor::is_still_a_user() const {
    const users* const known = gate_->passwords.known();
    for (const user* each : {&who_, &by_header_}) {
        if (known == nullptr || each->may == role::none) continue;
        const user* const now = known->find(each->name);
        if (now == nullptr || *now != *each) return false;
    }
    return true;
}

void visitor::leave() {
    attempt_ = nullptr;
    place_.leave();
}

}  // namespace serving
