#pragma once
// The process behind serve(). The calling thread starts everything, and then supervises it:
//
//   flags ─▶ status port ─▶ open() ─▶ other ports ─▶ wait ─▶ stop
//
// The status port comes first, so that /livez answers however long the log takes to open. A
// data directory cannot change its cluster id, so a member that needs another one starts over.

#include <atomic>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/node/recover_components.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/remote/detail/serve/flags.hpp>
#include <raftkit/remote/detail/serve/node_files.hpp>
#include <raftkit/remote/server/data_directory.hpp>
#include <raftkit/remote/server/library_options.hpp>
#include <raftkit/remote/status.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

// An upload gets its second name once the member's old files are gone. Every start imports it from
// there, so a crash cannot leave a member with the backup's cluster id but without its state.
inline constexpr const char *partial_upload = "/serve.upload", *complete_upload = "/serve.backup";

class served_process {
public:
    static constexpr int start_over = -1;  // Takes the place of an exit status.

    served_process(const served_program& program, serve_flags::values& flags)
        : program_(program), flags_(flags), log_options_(server_main::make_wal_options(flags)) {}

    int run_server() {
        if (const int status = start_status()) return status;
        if (const int status = open_node()) return status;
        status_source_.attach(ref_of(*node_));
        int status = start_ports();
        if (status == 0) status = supervise();
        server_main::ignore_terminating_signals();
        node_->stop();
        if (!starts_over_ || must_stop) remove_directory(partial_upload);
        if (status != 0 || !starts_over_ || must_stop) return status;
        server_main::on_terminating_signal = nullptr;
        // The node keeps its files if a leader has reached it while it was stopping.
        const node_status last = node_->status();
        if (last.last || last.history != 0) return start_over;
        flags_.join = adopted_cluster_;
        flags_.has_upload = adopted_cluster_ == 0;
        flags_.left_cluster = flags_.has_upload ? 0 : last.cluster;
        flags_.left_at = monotonic_now();
        flags_.discards_node = true;
        return start_over;
    }

    // The node is opened, so that the application's store and state machine read the backup.
    int run_restore() {
        if (const int status = open_node()) return status;
        const bool is_ignored = node_->begin_with_ignored();
        while (!is_ignored && !node_->status().applied && !node_->status().stopped)
            sleep_until(monotonic_now() + milliseconds(10));
        node_->stop();
        if (const int status = report_stop()) return status;
        if (is_ignored) {
            server_main::say(
                "%s: --data %s already holds data, so nothing was restored. Keep that "
                "directory, and restore into a new one\n",
                program_.name, flags_.data.c_str());
            return 3;
        }
        std::printf(
            "%s holds the backup. Restore it on every other member, start all members, and "
            "run raftctl found\n",
            flags_.data.c_str());
        return 0;
    }

    int run_recover() const {
        offline_recovery order;
        order.directory = flags_.directories[0];
        order.into = flags_.directories[1];
        order.dry_run = !flags_.yes;
        order.intent = flags_.replace ? recovery_intent::replace : recovery_intent::copy;
        order.state_in_machine = flags_.durable_machine;
        order.discard_corrupt_tail = flags_.discard_corrupt_tail;
        open_options options;
        options.storage = &log_options_;
        if (program_.configure) program_.configure(options.data_in(order.directory));
        order.log = derive_wal_options(options);
        offline_findings found;
        // A custom component might create a missing directory.
        error why = posix_files{}.list(order.directory).why();
        if (!why && program_.recover) {
            why = program_.recover(options, order, found);
        } else if (!why) {
            const result<offline_findings> done = recover_offline(posix_files{}, order);
            why = done.why();
            if (done) found = *done;
        }
        if (why) server_main::say("%s: recover: %s\n", program_.name, to_string(why).c_str());
        if (why) return why.code == errc::invalid_option ? 2 : server_main::startup_exit_code(why);
        (void)std::fputs(recovery_text(order, found).c_str(), stdout);
        return 0;
    }

private:
    static std::string recovery_text(const offline_recovery& order, const offline_findings& found) {
        const std::string id = std::to_string(found.was.self.value);
        std::string text = "node " + id + ": the newest entry has the term " +
                           std::to_string(found.last.term.value) + " and the index " +
                           std::to_string(found.last.index.value) +
                           ". Entries that only other members stored are lost.\n";
        if (found.discarded || found.fenced)
            text += "This member has lost later entries, possibly acknowledged ones.\n";
        if (found.only_in_machine) text += "Copy the state machine's own files yourself.\n";
        if (!found.done) {
            return text +
                   "Nothing was done. Choose the survivor with the highest term, and then "
                   "the highest index. There, add --yes and either --replace or --copy.\n";
        }
        return text + "Start node " + id + " with --data " + order.into +
               ". Start other members in new directories with --join " +
               remote::cluster_id_text(found.becomes.cluster) +
               ", and add them with raftctl add.\n";
    }

    int say_port_failed(const char* flag, const std::string& address, const error& why) const {
        server_main::say("%s: %s %s: %s\n", program_.name, flag, address.c_str(),
                         to_string(why).c_str());
        return why.code == errc::invalid_option ? 2 : 1;
    }

    int start_status() {
        remote::status_options options{flags_.status, true, flags_.allowed_hosts, program_.name};
        auto started = remote::status_server::start(options, [&] { return status_source_; });
        if (!started) return say_port_failed("--status", flags_.status, started.why());
        status_ = std::move(*started);
        return 0;
    }

    void remove_directory(const char* name) const {
        std::error_code ignored;
        std::filesystem::remove_all(flags_.data + name, ignored);
    }

    int open_node() {
        if (const std::string why = server_main::check_data_directory(flags_.data); !why.empty()) {
            server_main::say("%s: --data %s: %s\n", program_.name, flags_.data.c_str(),
                             why.c_str());
            return 3;
        }
        posix_files files;
        error why;
        if (std::exchange(flags_.discards_node, false)) why = node_files::mark(flags_.data);
        if (!why) why = node_files::discard_marked(flags_.data);
        if (std::exchange(flags_.has_upload, false) && !why)
            why = files.rename(flags_.data + partial_upload, flags_.data + complete_upload).why();
        if (why) return say_not_opened(program_.name, flags_, why);
        const bool is_new = node_files::owned_in(flags_.data).empty();
        served_setup setup{
            make_open_options(flags_, node_options_of(flags_)), {}, flags_.tls.peers};
        if (!setup.peers.make_transport) {
            setup.peers.make_transport = [](tcp_options tcp) {
                return tcp_proxy(tcp_transport(std::move(tcp)));
            };
        }
        const bool has_upload = bool(files.list(flags_.data + complete_upload));
        const std::string backup = has_upload ? flags_.data + complete_upload : flags_.begin_with;
        setup.options.begin_with = backup;
        setup.options.storage = &log_options_;
        start_report report{raftctl_join_steps(flags_.id, "", served_join_steps())};
        setup.options.report = &report;
        apply_snapshot_options(flags_, setup.policies);
        set_level(setup.policies.observer, flags_.log);
        setup.policies.observer.program = program_.name;
        if (program_.configure) program_.configure(setup.options);
        if (!flags_.subcommand.empty()) setup.options.node.founds_cluster = false;

        if (program_.needs_directory) why = files.make_directory(flags_.data).why();
        if (!why) {
            const auto before = files.list(flags_.data);
            const result<node_handle*> opened = program_.open(setup);
            if (program_.recover && before && is_new)
                node_files::record_created(flags_.data, *before);
            node_ = opened.value_or(nullptr);
            why = opened.why();
        }
        // An import also fails if the directory is in use, or if it holds a corrupt log.
        const bool is_rejected = report.backup_failed && is_new && has_upload;
        if (!why) remove_directory(partial_upload);
        if (!why || is_rejected) remove_directory(complete_upload);
        if (!why) return 0;
        if (report.backup_failed) {
            const int status = server_main::say_not_begun(program_.name, backup, why, "the backup");
            flags_.discards_node = is_rejected && flags_.subcommand.empty();
            return flags_.discards_node ? start_over : status;
        }
        if (why.code != errc::corrupt) return say_not_opened(program_.name, flags_, why);
        // The error's own remedy depends on the component, unlike that of say_damaged().
        server_main::say("%s: --data %s: %s\n", program_.name, flags_.data.c_str(),
                         to_string(why).c_str());
        return 3;
    }

    int start_ports() {
        node_ref& node = ref_of(*node_);
        if (!flags_.client.empty()) {
            const remote::command_options options{flags_.client, flags_.tls.ports,
                                                  flags_.allow_plaintext, flags_.advertise,
                                                  flags_.clients};
            auto started = start_command_port(program_.service, options, client_address_);
            if (!started) return say_port_failed("--client", flags_.client, started.why());
            commands_.emplace(std::move(*started))->add(node, *program_.calls);
        }
        auto admin = remote::admin_server::start(
            node_admin_target{node_link(node), node.admin}, !node.status().stopped, node.directory,
            {flags_.admin, flags_.tls.ports, flags_.administrators},
            [this](const admin_record& fields, std::string_view body) {
                return on_upload(fields, body);
            });
        if (admin) admin_ = std::move(*admin);
        if (admin || admin.why().code == errc::stopped) return 0;
        if (!flags_.admin.empty()) return say_port_failed("--admin", flags_.admin, admin.why());
        server_main::say("%s: raftctl cannot reach this node: %s\n", program_.name,
                         to_string(admin.why()).c_str());
        return 0;
    }

    // Returns whether the node waits for its first cluster, and holds neither entries nor a backup.
    static bool is_blank(const node_status& now) {
        return !now.last && now.history == 0 &&
               (now.awaits_founding || now.waits_for_count != 0 ||
                now.readiness == node_readiness::state::not_added);
    }

    // Runs on the admin server's thread.
    std::string on_upload(const admin_record& fields, std::string_view body) {
        const std::string name = fields.text("file");
        if (!is_blank(node_->status()) || name.find("..") != name.npos)
            return admin_failure(errc::invalid_option,
                                 "only a member without data accepts a backup");
        if (fields.name == "restore" && !posix_files{}.list(flags_.data + partial_upload))
            return admin_failure(errc::invalid_option, "the upload has expired");
        upload_expires_ = monotonic_now() + seconds(30);
        if (fields.name == "restore" && !starts_over_.exchange(true)) node_->stop();
        const error why =
            name.empty() ? error{} : store_chunk(name, fields.number("offset"), as_bytes(body));
        if (why) remove_directory(partial_upload);
        return why ? admin_failure(why.code, text_of_error(why)) : admin_success("");
    }
    // The import checks the digests, so nothing is synced.
    error store_chunk(const std::string& name, u64 offset, byte_span bytes) const {
        const std::filesystem::path path = flags_.data + partial_upload + "/" + name;
        std::error_code reported_by_open;
        std::filesystem::create_directories(path.parent_path(), reported_by_open);
        posix_files files;
        result<posix_file> file = files.open(path, {.write = true, .create = true});
        if (const error why = file ? files.truncate(*file, offset).why() : file.why()) return why;
        return files.write_at(*file, offset, {&bytes, 1}).why();
    }

    // A restore or a recovery gives a cluster an id that its wiped members cannot derive from their
    // flags. One wrong address cannot cause an adoption, because each side has dialled the other.
    // The cluster may have grown or shrunk, so one list of members must only contain the other.
    void adopt_cluster_id(const node_status& now) {
        const u64 there = now.contacting_cluster;
        u64 listed = 0;
        for (const auto& each : flags_.cluster) listed |= member_bit({each.first});
        const u64 both = listed | now.contacting_members;
        const bool obeys_join = flags_.join != 0 && flags_.left_cluster == 0;
        // Two clusters may compete for this member. Each gets enough time to add it.
        const bool has_just_left =
            there == flags_.left_cluster && monotonic_now() - flags_.left_at < seconds(90);
        if (!flags_.heal || !is_blank(now) || now.leader || obeys_join || has_just_left ||
            there == 0 || !same_cluster_name(there, now.cluster) ||
            (both != listed && both != now.contacting_members) || starts_over_.exchange(true))
            return;
        adopted_cluster_ = there;
        server_main::say("%s: starting over to join the cluster %s\n", program_.name,
                         remote::cluster_id_text(there).c_str());
    }

    // Returns when the node has stopped.
    int supervise() {
        // A signal handler may still use this after serve() has returned.
        static waker& wakeup = *new waker;
        watcher woken{-1, [](watcher&, u32) noexcept { wakeup.drain(); }};
        poll_poller sleeper;
        if (const error why = wakeup.open().why())
            return server_main::say_not_started(program_.name, to_string(why));
        woken.fd = wakeup.fd();
        (void)sleeper.add(woken, poll_in);
        server_main::on_terminating_signal = [] {
            must_stop = true;
            wakeup.wake();
        };
        server_main::sighup_waker = &wakeup;
        node_->on_stop([this](error) {
            has_stopped_ = true;
            wakeup.wake();
        });

        server_main::say_ready(
            flags_.id, client_address_,
            flags_.listen.empty() ? flags_.cluster.at(flags_.id) : flags_.listen);
        if (program_.started) program_.started();
        server_main::readiness_notifier notifier;
        for (bool is_hangup = false; !must_stop && !has_stopped_ && !starts_over_;) {
            const node_status now = node_->status();
            was_serving_ |= now.phase == node_phase::serving;
            notifier.report(monitoring::why_not_ready(now));
            reload_certificates(is_hangup);
            adopt_cluster_id(now);
            const instant time = monotonic_now();
            if (instant due = upload_expires_; due != never && (time > due || !is_blank(now)) &&
                                               !starts_over_ &&
                                               upload_expires_.compare_exchange_strong(due, never))
                remove_directory(partial_upload);
            is_hangup =
                sleeper.wait(time, time + milliseconds(was_serving_ ? 500 : 20)).value_or(0U) != 0;
        }
        if (must_stop) {
            server_main::say("%s: stopping by=%s\n", program_.name,
                             server_main::terminating_signal_name());
        }
        if (!starts_over_) (void)server_main::notify_service_manager("STOPPING=1");
        node_->stop();
        const int status = report_stop();
        if (program_.stopped) program_.stopped();
        return status;
    }

    void reload_certificates(bool is_hangup) {
        if (!flags_.tls.reload || (!is_hangup && monotonic_now() < next_reload_)) return;
        next_reload_ = monotonic_now() + seconds(static_cast<i64>(flags_.reload_seconds));
        const std::string problems = flags_.tls.reload();
        const bool is_new = std::exchange(tls_problems_, problems) != problems;
        if (is_new || is_hangup) {
            server_main::say("%s: %s\n", program_.name,
                             problems.empty() ? "reloaded the certificates" : problems.c_str());
        }
    }

    int report_stop() const {
        const error cause = node_->status().stop_cause;
        if (!cause || cause.code == errc::stopped) return 0;
        server_main::say("%s: stopped: %s\n", program_.name, to_string(cause).c_str());
        const bool would_recur =
            cause.code == errc::foreign || (cause.code == errc::corrupt && !was_serving_);
        return would_recur ? 3 : 1;
    }

    static inline std::atomic<bool> must_stop{false};  // A signal handler sets it.
    const served_program& program_;
    serve_flags::values& flags_;
    std::atomic<bool> has_stopped_{false}, starts_over_{false};
    std::atomic<instant> upload_expires_{never};
    u64 adopted_cluster_ = 0;
    const wal_options log_options_;
    late_status_source status_source_{flags_.id};
    remote::status_server status_;
    node_handle* node_ = nullptr;
    std::optional<service_thread<command_port>> commands_;
    std::optional<remote::admin_server> admin_;
    std::string client_address_ = "none", tls_problems_;
    instant next_reload_{};
    bool was_serving_ = false;
};

RAFTKIT_INLINE int run_program(int argc, char** argv, const served_program& program) {
    server_main::prepare_process();
    serve_flags::values flags;
    if (const auto status =
            serve_flags::parse({argv + std::min(argc, 1), argv + argc}, program, flags))
        return *status;
    while (flags.subcommand.empty()) {
        const int status = served_process(program, flags).run_server();
        if (status != served_process::start_over) return status;
        program.close();
    }
    served_process process(program, flags);
    server_main::on_terminating_signal = [] { std::_Exit(1); };
    return flags.subcommand == "restore" ? process.run_restore() : process.run_recover();
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
