#include "client_auth.hpp"

#include <raftkit/io/clock.hpp>

namespace serving {

client_auth::client_auth(auth_state& shared, std::string host, std::function<void()> disconnect)
    : shared_(&shared), host_(std::move(host)), disconnect_(std::move(disconnect)) {
    log_out();
}

void client_auth::log_out() {
    if (!needs_login()) return void(user_ = {"default", "", role::admin});
    user_ = {};
    if (slot_.is_held()) return;  // do not restart the login timeout
    input_bytes_ = 0;
    const raftkit::instant now = raftkit::monotonic_now();
    shared_->slots.evict_if_full(now);
    slot_.acquire(shared_->slots, now, disconnect_);
}

void client_auth::log_in(login credentials, std::function<void(bool verified)> on_done) {
    slot_.checking_password = true;
    attempt_ = std::make_shared<password_checker::attempt>();
    attempt_->credentials = std::move(credentials);
    attempt_->host = host_;
    attempt_->on_deprioritized = [this](bool deprioritized) { slot_.failed = deprioritized; };
    attempt_->on_done = [this, on_done = std::move(on_done)](const user* verified) {
        attempt_ =
            nullptr;  // the caller in `password_checker` keeps the attempt alive during this call
        slot_.checking_password = false;
        slot_.failed = true;
        if (verified != nullptr) {
            user_ = *verified;
            slot_.release();
        }
        on_done(verified != nullptr);
    };
    shared_->passwords.submit(attempt_);
}

bool client_auth::log_in_with_header(std::string_view authorization,
                                     std::function<void()> on_done) {
    if (!needs_login()) return true;
    secret header(authorization);
    const bool cached = !header.empty() && header == cached_header_;
    user_ = cached ? cached_user_ : user{};
    std::optional<login> credentials = cached ? std::nullopt : parse_authorization(authorization);
    if (!credentials) return true;
    log_in(std::move(*credentials),
           [this, header = std::move(header), on_done = std::move(on_done)](bool verified) {
               if (verified) {
                   cached_header_ = header;
                   cached_user_ = user_;
               }
               on_done();
           });
    return false;
}

bool client_auth::is_user_still_valid() const {
    const users* const accounts = shared_->passwords.current_users();
    for (const user* each : {&user_, &cached_user_}) {
        if (accounts == nullptr || each->granted_role == role::none) continue;
        const user* const current = accounts->find(each->name);
        if (current == nullptr || *current != *each) return false;
    }
    return true;
}

void client_auth::on_disconnect() {
    attempt_ = nullptr;
    slot_.release();
}

}  // namespace serving
