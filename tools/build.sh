# shellcheck shell=bash
# A part of ./dev: the builds. The tests need two of them: build/ and build-asan/.

configure() { # configure DIRECTORY [MESON OPTION...]: again if the options have changed
    local again=()
    setup_compiler
    [ "$(cat "$1/dev-options" 2>/dev/null)" != "$*" ] || return 0
    [ ! -f "$1/build.ninja" ] || again=(--reconfigure)
    quietly /usr/bin/meson setup "${again[@]}" "$@"
    echo "$*" >"$1/dev-options"
}
configure_with_tests() {
    need "${build_packages[@]}" "${test_build_packages[@]}"
    configure "$@"
}

# Reads ninja's output. Prints a line for each fifth of a long build, and the compiler's messages.
show_progress() { # show_progress DIRECTORY
    local line shown=0
    while IFS= read -r line; do
        if [[ $line =~ ^\[([0-9]+)/([0-9]+)\] ]]; then
            ((BASH_REMATCH[2] >= 100 && BASH_REMATCH[1] * 5 / BASH_REMATCH[2] > shown)) || continue
            shown=$((BASH_REMATCH[1] * 5 / BASH_REMATCH[2]))
            say "compiling $1/: $((shown * 20)) %"
        elif [[ $line != 'ninja: Entering'* && $line != 'ninja: no work'* ]]; then
            printf '%s\n' "$line" >&2
        fi
    done
}
compile() { # compile DIRECTORY [TARGET...]
    quietly ninja -C "$1" build.ninja
    NINJA_STATUS='[%f/%t] ' ninja -C "$@" | show_progress "$1" || fail "could not compile $1/"
}
compile_matching() { # compile_matching DIRECTORY GREP-ARGUMENT...: the targets that grep selects
    local targets
    quietly ninja -C "$1" build.ninja
    mapfile -t targets < <(ninja -C "$1" -t query all | sed -n 's/^    //p' | grep -v ^meson- | grep -E "${@:2}")
    compile "$1" "${targets[@]}"
}

# It is hardened as the packages are. With -Werror, it is also the check of gcc's warnings.
configure_build() { configure_with_tests build --werror -Db_pie=true '-Dc_args=-D_FORTIFY_SOURCE=2 -fstack-protector-strong'; }
build() { configure_build; compile build "$@"; } # build [TARGET...]
build_programs() { configure_build; compile_matching build -v '^tests/(unit|fuzz)/'; }

# Without optimization, the sanitizers compile three times as fast.
configure_sanitized() {
    configure_with_tests build-asan --werror -Db_sanitize=address,undefined -Db_lundef=false -Doptimization=0 -Ddebug=false -Dc_args=-g1
}
build_sanitized() { configure_sanitized; compile build-asan; }
build_unit_tests() { configure_sanitized; compile_matching build-asan '^(tests/(unit/|fuzz/|sim/stories)|guard/)'; }
build_for_threads() {
    configure_with_tests build-tsan -Db_sanitize=thread -Db_lundef=false -Doptimization=0 -Ddebug=false -Dc_args=-g1 \
        "-Dc_link_args=$PWD/tests/run/threads.c"
    compile_matching build-tsan -v '^tests/(unit|fuzz|sim)/'
}
# The counters are in files that all processes of a program share, so that a killed process loses none.
coverage_counters=/var/tmp/ttorch-coverage
build_for_coverage() {
    local flag=-fprofile-instr-generate=$coverage_counters/%m%c.profraw
    need clang llvm libclang-rt-dev acl
    CC=clang configure_with_tests build-coverage -Doptimization=1 -Ddebug=false "-Dc_link_args=$flag" \
        "-Dc_args=$flag -fcoverage-mapping -mllvm -runtime-counter-relocation"
    compile build-coverage
}

# A new user waits for this build, so it is not optimized, and PostgreSQL is installed meanwhile.
demo() {
    configure build-demo --buildtype=plain -Dtests=false -Dwarning_level=0 '-Dc_args=-w -pipe'
    # Nothing goes through this pipe. Unlike a background job, both sides get Ctrl-C, and bash waits for both.
    setup_postgres | compile build-demo cli/ttorch daemon/ttorchd guard/ttorch-guard
    exec build-demo/cli/ttorch demo "$@"
}
