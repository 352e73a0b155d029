"""Checks that programs can start on RHEL 9 and Ubuntu 22.04, contain no second TLS library, and are hardened.

usage: check.py PROGRAM... Prints each fault, and fails if there is one.
"""
import re
import subprocess
import sys

HOST_LIBRARIES = re.compile(r"libc\.so\.6|ld-linux[\w-]*\.so\.\d|libgnutls\.so\.30|libpq\.so\.5|libcurl\.so\.4|libsystemd\.so\.0")
# The older of RHEL 9 and Ubuntu 22.04. libcurl and libpq are not here: each distribution gives their symbols other versions, or none.
NEWEST_VERSIONS = {"GLIBC": (2, 34), "GNUTLS": (3, 7, 3), "LIBSYSTEMD": (249,)}
# RHEL 9 has libpq 13. These functions came with 14 to 18.
NEWER_LIBPQ = re.compile(r"PQ(\w*[Pp]ipeline\w*|setTraceFlags|sendFlushRequest|mblenBounded|connectionUsedGSSAPI|(send)?[Cc]lose\w+"
                         r"|changePassword|cancel\w+|setChunkedRowsMode|socketPoll|getCurrentTimeUSec|fullProtocolVersion|\w+AuthDataHook)")
OTHER_TLS = re.compile(r"(OPENSSL|CRYPTO|EVP|SSL|BN|mbedtls|wolfSSL|NSS)_\w+")
HARDENING = {"a position-independent executable": r"FLAGS_1.* PIE", "RELRO": r"GNU_RELRO", "immediate binding": r"FLAGS.*NOW",
             "a stack that is not executable": r"GNU_STACK.* RW  ", "the stack protector": r"__stack_chk_fail",
             "_FORTIFY_SOURCE": r"__\w+printf_chk"}


def is_old_enough(version: str) -> bool:
    parts = re.fullmatch(r"([A-Z]+)_([\d._]+)", version)
    return parts is not None and tuple(map(int, re.split("[._]", parts[2]))) <= NEWEST_VERSIONS.get(parts[1], ())


def find_faults(program: str) -> list[str]:
    elf = subprocess.run(["readelf", "--wide", "--segments", "--dynamic", "--symbols", "--version-info", program],
                         check=True, stdout=subprocess.PIPE, text=True, env={"LC_ALL": "C", "PATH": "/usr/bin"}).stdout
    symbols = set(re.findall(r"^ +\d+: [0-9a-f]+ .* (?:UND|\d+) (\w+)(?:@+(\S+))?", elf, re.MULTILINE))
    faults = [f"needs {name}" for name in re.findall(r"\(NEEDED\).*\[(.*)\]", elf) if not HOST_LIBRARIES.fullmatch(name)]
    faults += [f"needs the version {version}: {' '.join(sorted(name for name, its in symbols if its == version))}"
               for version in re.findall(r"Name: (\S+) +Flags: \S+ +Version", elf) if not is_old_enough(version)]
    faults += sorted({f"needs {name}, which libpq 13 lacks" for name, _ in symbols if NEWER_LIBPQ.fullmatch(name)})
    faults += sorted({f"has {name} of another TLS library" for name, _ in symbols if OTHER_TLS.fullmatch(name)})[:3]
    faults += [f"lacks {what}" for what, pattern in HARDENING.items() if not re.search(pattern, elf)]
    faults += [f"has {entry}" for entry in re.findall(r"\((RPATH|RUNPATH|TEXTREL)\)", elf)]
    faults += sorted({f"has {name}, which is only for tests" for name, _ in symbols if name.startswith("__wrap_")})
    if program.endswith("/ttorchd") and "[libcurl." in elf:
        faults.append("links libcurl, which only its workers may load")
    if program.endswith("/ttorch") and "[libcurl." not in elf:
        faults.append("does not link libcurl, so the packages would not require it")
    if ".symtab" not in elf:
        faults.append("has no symbol table, so its contents are unknown")
    return [f"{program} {fault}" for fault in faults]


if __name__ == "__main__":
    sys.exit("\n".join(fault for name in sys.argv[1:] for fault in find_faults(name)) or None)
