# The real core in a modelled cluster. The simulator has its own build of the core: fast, and with bugs to be found.
sim_options = get_option('b_sanitize') == 'none' ? ['optimization=2'] : []
sim_core_lib = static_library('sim_core', model_sources, orchestrator_sources, ttorch_pb[1],
  link_with: ttorch_pb_lib, dependencies: [base_dep, nanopb_dep], include_directories: include_directories('../../model'),
  c_args: ['-DPLANTED_BUGS', '-DNEXT_PROTOCOL'], override_options: sim_options)
world_lib = static_library('world', 'world.c', 'log.c', 'postgres.c', 'check.c', 'plan.c', 'scenes.c', 'faults.c', 'directories.c', 'tell.c', 'former.c', 'hands.c', 'operator.c', 'pauses.c', 'quick.c', 'losses.c', 'drains.c',
  'access.c', 'sites.c', 'site_plans.c', 'site_checks.c', 'isolation.c', 'disasters.c', 'relays.c', 'delays.c', 'slow_steps.c',
  'upgrades/sides.c', 'upgrades/tasks.c', 'upgrades/operator.c', 'upgrades/checks.c',
  'episodes/episodes.c', 'episodes/choices.c', 'episodes/source.c', 'episodes/machines.c', '../core_invariants.c',
  ttorch_pb[1],
  link_with: sim_core_lib, dependencies: [base_dep, nanopb_dep], include_directories: include_directories('../../model'),
  c_args: ['-DPLANTED_BUGS', '-DNEXT_PROTOCOL'], override_options: sim_options)
world_dep = declare_dependency(link_with: world_lib, sources: ttorch_pb[1], compile_args: '-DPLANTED_BUGS',
  include_directories: include_directories('../../model'), dependencies: [base_dep, nanopb_dep])
sim = executable('sim', 'sim.c', dependencies: world_dep, override_options: sim_options)

# `planted`: each bug must be found within its seconds of processor time; those that are there take under one in all.
# `sim_seeds`: the seeds from SIM_SEED on, which ./dev test sets. Their number is fixed, so that a slow machine
# judges a change by the same runs as a fast one.
test('planted', sim, args: ['--planted', '--seeds', '2000', '--seed', '1000'], suite: 'sim', protocol: 'tap', timeout: 1200)
# Steps that take up to 100 times as long. In the first seed, a primary that restarts in its place starts slowly.
test('slow_restart_in_place', sim, args: ['--seeds', '1', '--seed', '790001106', '--slow', '--time'], suite: 'sim')
# Failed logins outlast the load that caused them.
test('logins_after_load', sim, args: ['--seeds', '1', '--seed', '790154159', '--slow', '--time'], suite: 'sim')
# The primary keeps less WAL than it writes while a new copy starts.
test('slow_first_start', sim, args: ['--seeds', '1', '--seed', '790178320', '--slow', '--time'], suite: 'sim')
test('slow_steps', sim, args: ['--seeds', '200', '--seed', '790000000', '--slow', '--time'], suite: 'sim', timeout: 300)
# The only voter returns in the middle of a switch, after `ttorch recover` on the other member.
test('recovered_in_a_switch', sim, args: ['--seeds', '1', '--seed', '42005466', '--upgrade', '--time'], suite: 'sim')
# Somebody runs the primary's data directory by hand before its stop for a switch.
test('by_hand_in_a_switch', sim, args: ['--seeds', '1', '--seed', '9301101', '--upgrade'], suite: 'sim')
# Somebody replaces the keeper's data directory just before `ttorch upgrade back --accept-loss`.
test('replaced_before_a_switch', sim, args: ['--seeds', '1', '--seed', '9304995', '--upgrade'], suite: 'sim')
# With `async`, the guard of a replaced primary stays frozen until the cluster has changed its version.
test('frozen_guard_in_a_switch', sim, args: ['--seeds', '1', '--seed', '1799407091201651', '--time'], suite: 'sim')
# The next switch begins before a slow primary has admitted its clients again.
test('switch_after_switch', sim, args: ['--seeds', '1', '--seed', '18355', '--time'], suite: 'sim')
# With `strict`, the last standby of the rule diverges while the other one waits for its reclone.
test('strict_during_a_reclone', sim, args: ['--seeds', '1', '--seed', '147440', '--time'], suite: 'sim')
# After a revert, the last primary has yet to claim its data directory when the standbys cover the rule.
test('revert_before_the_claim', sim, args: ['--seeds', '1', '--seed', '8404', '--episode', 'any'], suite: 'sim')
# A site is recovered from a log that is still at the first protocol.
test('recovered_at_the_first_protocol', sim, args: ['--seeds', '1', '--seed', '907394670'], suite: 'sim')
# The copy of the only voter opens while its original is down.
test('copy_of_the_only_voter', sim, args: ['--seeds', '1', '--seed', '494', '--episode', 'clone'], suite: 'sim')
# The standby and the witness are reverted, and only the primary that gives up knows how much the standby had.
test('revert_beside_the_primary', sim, args: ['--seeds', '1', '--seed', '23892', '--episode', 'any'], suite: 'sim')
test('reverted_primary_fetches_first', sim, args: ['--seeds', '1', '--seed', '67700', '--episode', 'any'], suite: 'sim')
test('restart_with_priority_0', sim, args: ['--seeds', '1', '--seed', '1798865736200430', '--time'], suite: 'sim')
test('disk_hangs_in_a_promotion', sim, args: ['--seeds', '1', '--seed', '1798951115100008', '--time'], suite: 'sim')
test('rewind_after_a_short_cut', sim, args: ['--seeds', '1', '--seed', '1799029643001241', '--time'], suite: 'sim')
test('closed_port_after_a_refused_login', sim, args: ['--seeds', '1', '--seed', '780011833', '--time'], suite: 'sim')
test('rule_waits_for_a_refused_login', sim, args: ['--seeds', '1', '--seed', '780098073', '--time'], suite: 'sim')
test('long_checkpoint_in_a_handover', sim, args: ['--seeds', '1', '--seed', '780091451', '--time'], suite: 'sim')
test('power_cut_after_a_rewind', sim, args: ['--seeds', '1', '--seed', '780004328', '--time'], suite: 'sim')
test('hanging_logins_and_strict', sim, args: ['--seeds', '1', '--seed', '780048034', '--time'], suite: 'sim')
test('old_data_after_a_refill', sim, args: ['--seeds', '1', '--seed', '780115116', '--time'], suite: 'sim')
test('lost_vote_and_lost_leader', sim, args: ['--seeds', '1', '--seed', '1799057444201070', '--time'], suite: 'sim')
test('fetched_record_of_a_recovery', sim, args: ['--seeds', '1', '--seed', '780136808', '--time'], suite: 'sim')
test('only_a_recloned_member_is_left', sim, args: ['--seeds', '1', '--seed', '780145900', '--time'], suite: 'sim')
test('recovery_in_a_switch', sim, args: ['--seeds', '1', '--seed', '780147999', '--time'], suite: 'sim')
test('sim_seeds', sim, args: ['--seeds', '2000', '--time'], suite: 'sim', timeout: 1700)
test('episodes', sim, args: ['--seeds', '800', '--time', '--episode', 'any'], suite: 'sim', timeout: 600)
stories = executable('stories', 'stories.c', dependencies: [world_dep, api_dep, cli_dep])
test('stories', stories, args: meson.current_source_dir() / 'stories', suite: 'unit')
