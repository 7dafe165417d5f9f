# Assigns the unit tests to tiers and builds. Each list holds patterns of test names, such as core/quorum.

function(raftkit_test_patterns name) # patterns...
    list(JOIN ARGN "|" alternatives)
    set(${name} "/tests/(${alternatives})_test\\.cpp$" PARENT_SCOPE)
endfunction()

# Most test files take far longer to compile than to run, so the preset `tests` does not optimize them.
# These simulations and enumerations of crash points are the exceptions.
raftkit_test_patterns(optimized_tests
    "core/sim.*"
    "node/crash"
    "session/client_churn"
    "storage/wal/(crash|space|fault)"
    "testing/(cluster|once_failed|same_runs|trace|wiped_members|check/liveness)"
    "testing/(finite_disks|forwarded_retries|goodput|overload|slow_links|succession)"
    "testing/(hosts.*|host_scenarios|host_liveness|moved_replicas|recovered_groups|suspended_hosts)")

# These tests and the optimized ones form the program raftkit_exhaustive_tests, which CI runs.
raftkit_test_patterns(other_exhaustive_tests
    "node/(durable_marks|recover_offline|detail/recovery/crash)"
    "snapshot/(archive_merge|store/.*crash)"
    "storage/shared/crash"
    "testing/simulation.*")

# The default tier also runs these exhaustive tests, as NAME/sample and with few crash points.
raftkit_test_patterns(sampled_tests "node/crash")
set(sample_environment RAFTKIT_CRASH_CALLS=16)

# These tests of precompiled mode compile further nodes and hosts with custom components, or wait for
# timeouts. They form the program raftkit_scenarios_tests, which CI runs.
raftkit_test_patterns(scenario_tests
    "compiled/(limitations|recover_components)"
    "groups/(advice|byte_stream|custom_log|per_core)"
    "remote/raftctl_advice")

# These tests mostly run the conformance suites on faulty components. They form the program
# raftkit_conform_tests, which CI runs.
raftkit_test_patterns(conform_tests "testing/conform/.*")

# These tests open real nodes, each with another type. The default tier runs them in precompiled mode,
# where they share one node, and CI repeats them in header-only mode.
raftkit_test_patterns(tests_of_both_modes "node/(directory_limit|drive/loop|first_start|fixed_state_machine|open|threaded_log)")

# ThreadSanitizer builds raftkit_threaded_tests and runs the label `threads`. Of threaded_layers, it compiles
# only the files that start threads: those that include <thread>, and those that threaded_tests lists.
set(threaded_layers base io node policy snapshot storage transport typed)
raftkit_test_patterns(threaded_tests
    "io/(resolver|thread)"
    "storage/conformance"
    "transport/tcp/connect"
    "typed/binary_stream")

# Moves the files that match `pattern` from the list `from` to the end of the list `to`.
function(raftkit_move_tests pattern from to)
    set(matching ${${from}})
    list(FILTER matching INCLUDE REGEX "${pattern}")
    list(FILTER ${from} EXCLUDE REGEX "${pattern}")
    set(${from} "${${from}}" PARENT_SCOPE)
    set(${to} ${${to}} ${matching} PARENT_SCOPE)
endfunction()
