# shellcheck shell=bash
# A part of ./dev: installs and builds what the chosen tests need. tests/run/ chooses and runs them.

host_packages=(mmdebstrap systemd-container ansible-core) # hosts that boot

can_isolate() { tests/run/isolate.sh true 2>/dev/null; }

# Hosts that boot have whole Debian systems, made once and kept in $TTORCH_ROOTS.
prepare_hosts() { # prepare_hosts RELEASE [--reuse]
    need "${host_packages[@]}" "${portable_packages[@]}" "${repository_packages[@]}"
    say "Debian $1 for the hosts, and the packages for it"
    quietly tests/hosts/prepare.sh "$@"
}

prepare() { # prepare NEED: one line of `tests/run/main.py --needs`
    case $1 in
    programs) build_programs ;;
    sanitized) build_sanitized ;;
    threads) build_for_threads ;;
    coverage) setup_postgres; need "${unit_packages[@]}"; build_for_coverage ;;
    unit) setup_postgres; need "${unit_packages[@]}"; build_unit_tests ;;
    lint) need "${new_lint_packages[@]}"; build tests/unit/wide.pb.h ;; # clang-tidy reads that generated header
    model) need "${model_packages[@]}" ;;
    clusters) setup_clusters ;;
    servers) setup_servers ;;
    clients) setup_clients ;;
    peers) setup_newest_patroni ;;
    released=*) say "released versions: the ${1#*=}"; PYTHONPATH=tests/cluster quietly "$python" tests/releases/releases.py "${1#*=}" ;;
    postgres=*) setup_postgres_versions "${1#*=}" ;;
    neighbours=*) quietly tests/neighbours.sh "${1#*=}"; TTORCH_NEIGHBOURS=$(tests/neighbours.sh "${1#*=}"); export TTORCH_NEIGHBOURS ;;
    hosts=*) prepare_hosts "${1#*=}" --reuse ;;
    release-hosts=*) prepare_hosts "${1#*=}" ;;
    minio) ! can_fetch || quietly tests/minio.sh ;;
    el9) ! can_fetch || quietly tests/hosts/el9.sh ;;
    image) prepare_image ;;
    arm64) prepare_arm64 ;;
    *) fail "the tests need $1, which tools/test.sh does not know" ;;
    esac
}

run_tests() { # run_tests [ARGUMENT OF tests/run/main.py...]
    local needs each
    need "${runner_packages[@]}"
    needs=$("$python" tests/run/main.py --needs "$@")
    for each in $needs; do prepare "$each"; done
    "$python" tests/run/main.py --prepared-in $SECONDS "$@" </dev/null
}

coverage() { # coverage [all]
    local result=0
    [[ $* =~ ^(all)?$ ]] || fail 'usage: ./dev coverage [all]'
    need acl
    rm -rf "$coverage_counters"
    mkdir -m 777 "$coverage_counters"
    setfacl --default --modify other::rw "$coverage_counters" # the programs run as several users
    (run_tests "$@" --coverage) || result=$?
    "$python" tests/run/unreached.py build-coverage "$coverage_counters"
    rm -rf "$coverage_counters"
    return $result
}

setup() { # all that `./dev test all` needs when another user than root runs it
    setup_compiler
    setup_clusters
    need "${test_build_packages[@]}" "${unit_packages[@]}" "${model_packages[@]}" "${new_lint_packages[@]}"
    setup_servers
    setup_clients
    setup_postgres_versions 14 15 16 17 18
    prepare minio
}
