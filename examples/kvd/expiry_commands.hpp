#pragma once
// The data commands of command version 1: expiry, compare-and-set and WATCH. Their semantics and
// errors are those of Redis, or of Valkey for IFEQ and DELIFEQ.

#include "commands.hpp"

namespace kvd {

/// Returns true if the arguments of a SET contain an option that command version 0 lacks.
bool has_extended_set_option(words args);

void do_extended_set(data_call& call);
void do_setex(data_call& call);
void do_psetex(data_call& call);
void do_delifeq(data_call& call);
void do_expire(data_call& call);
void do_pexpire(data_call& call);
void do_expireat(data_call& call);
void do_pexpireat(data_call& call);
void do_persist(data_call& call);
void do_ttl(data_call& call);
void do_pttl(data_call& call);
void do_expiretime(data_call& call);
void do_pexpiretime(data_call& call);
void do_type(data_call& call);
/// Registers the keys, and replies with the log index. The session turns that reply into +OK.
void do_watch(data_call& call);
/// Only replies with +OK. The session releases its watches itself.
void do_unwatch(data_call& call);

}  // namespace kvd
