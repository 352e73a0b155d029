"""Writes the manual pages and the completion of bash, from what the programs say of themselves: the texts of --help are
made of the tables from which the command line and the settings file are read.

usage: manual.py PAGE VERSION PROGRAM. PAGE is the name of one below; PROGRAM prints the help,
or the table of settings.
"""
import re
import subprocess
import sys

OPTION = re.compile(r"^  (--\S+|[A-Z_]+)( \[?[A-Z]+\]?)? +(.*)$")
LISTS = re.compile(r"\n\n(Verbs|Options|Which daemon to ask)\n")
LINK = re.compile(r"(See )?\[([^]]*)\]\(([^)#]*)(?:#[^)]*)?\)")
MANUAL = r"Packages and the tarball have the manual in \fIshare/doc/ttorch/docs\fR below their prefix, the source in \fIdocs\fR."


def say(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True, encoding="utf-8").stdout


def quote(text):
    """As roff takes it literally."""
    return re.sub(r"^([.'])", r"\\&\1", text.replace("\\", r"\e").replace("-", r"\-"), flags=re.MULTILINE)


def head(name, section, version, summary):
    return [f'.TH {name.upper()} {section} "" "ttorch {version}" "ttorch"', ".nh", ".ad l", ".SH NAME",
            rf"{quote(name)} \- {quote(summary)}"]


def body(text):
    """Paragraphs, and lists of options whose help may go on in lines that are indented more."""
    lines = []
    for line in text.strip("\n").split("\n"):
        option = OPTION.match(line)
        if option:
            lines += [".TP", rf"\fB{quote(option[1])}\fR{quote(option[2] or '')}", quote(option[3])]
        elif line.startswith("    "):
            lines += [".br" if re.match(r" +\S+  +", line) else "", quote(line.strip())]
        elif not line:
            lines.append(".PP")
        else:
            lines.append(quote(line))
    return [line for line in lines if line]


def help_of(program, *words):
    """(usage, summary, details, {title: the list below it})"""
    front, *lists = LISTS.split("\n" + say(program, *words))
    usage, summary, *details = front.strip().split("\n\n")
    return usage.removeprefix("Usage: "), summary, "\n\n".join(details), dict(zip(lists[::2], lists[1::2]))


def options_in(text):
    return re.findall(r"^  (--\S+)", text, re.MULTILINE)


def verbs_of(program):
    return re.findall(r"^  ([a-z]\S*) ", say(program, "help"), re.MULTILINE)


def page_of_cli(program, version):
    usage, summary, details, lists = help_of(program, "help")
    details = re.split(r"\n\n[^\n]*\n  ", details)[0]  # without the list of verbs: each has a section
    lines = head("ttorch", 1, version, "manage a PostgreSQL cluster")
    lines += [".SH SYNOPSIS", quote(usage), ".SH DESCRIPTION", *body(summary), ".PP", *body(details), ".SH VERBS"]
    for verb in verbs_of(program):
        usage, summary, details, own = help_of(program, "help", verb)
        lines += [f".SS {quote(usage)}", *body(summary), ".PP", *body(details), *body(own["Options"])]
    lines += [".SH OPTIONS", *body(lists["Options"]), ".PP", "Every verb that asks a daemon takes these:",
              *body(lists["Which daemon to ask"])]
    return lines + [".SH SEE ALSO", r"\fBttorchd\fR(8), \fBttorch\-router\fR(8), \fBttorch.yaml\fR(5)"]


def page_of_daemon(program, version):
    usage, summary, details, lists = help_of(program, "--help")
    return [*head("ttorchd", 8, version, "high availability for PostgreSQL"),
            ".SH SYNOPSIS", quote(usage), ".SH DESCRIPTION", *body(summary), ".PP",
            "PostgreSQL runs below \\fBttorch\\-guard\\fR, which ttorchd starts, and which kills PostgreSQL when this member may",
            "be primary no longer. Nobody needs to start it by hand.", ".PP", *body(details),
            ".SH OPTIONS", *body(lists["Options"]),
            ".SH SEE ALSO", r"\fBttorch\fR(1), \fBttorch.yaml\fR(5)"]


def page_of_router(program: str, version: str) -> list[str]:
    usage, summary, details, lists = help_of(program, "--help")
    return [*head("ttorch-router", 8, version, "route applications to the primary and the replicas"),
            ".SH SYNOPSIS", quote(usage), ".SH DESCRIPTION", *body(summary), ".PP",
            r"\fBttorch join\fR writes its settings to \fI/etc/ttorch/router.env\fR, and starts its unit.",
            r"\fIROUTER.md\fR of the manual describes the set\-up, and what happens in a failover.", ".PP",
            *body(details), ".SH OPTIONS", *body(lists["Options"]),
            ".SH SEE ALSO", r"\fBttorch\fR(1), \fBttorchd\fR(8)", ".PP", MANUAL]


def refer(link):
    """Of a link its text, or "See Certificates in SECURITY.md"."""
    see, text, file = link[1], link[2], link[3] or "CONFIGURATION.md"
    return text if not see else f"See {file}" if file.startswith(text) else f"See {text} in {file}"


def page_of_settings(program, version):
    lines = head("ttorch.yaml", 5, version, "settings of a member of a ttorch cluster")
    lines += [".SH DESCRIPTION",
              "Each member of a cluster reads one YAML file. A dot in a name is a section:",
              r"\fBhttp.port\fR is \fBport\fR below \fBhttp\fR.",
              r"\fICONFIGURATION.md\fR of the manual has examples, \fBttorchd \-\-check\fR tells every mistake.",
              ".SH SETTINGS"]
    for row in say(program).splitlines()[2:]:
        name, kind, standard, bounds, shared, _, at_run_time, text = re.split(r"(?<!\\) \| ", row.strip("| \n") + " ")
        name, standard, text = (LINK.sub(refer, part).replace("`", "").replace("\\|", "|") for part in (name, standard, text))
        facts = [kind, bounds, standard if standard.startswith("required") else f"default {standard}",
                 "the same on all members" if shared else "", "taken over at a reload" if at_run_time else ""]
        lines += [".TP", rf"\fB{quote(name)}\fR ({quote(', '.join(filter(None, facts)))})", quote(text.strip())]
    return lines + [".SH SEE ALSO", r"\fBttorchd\fR(8), \fBttorch\fR(1)", ".PP", MANUAL]


def completion(program, version):
    """Of verbs and options; a file's name where an option wants one."""
    verbs = verbs_of(program)
    lines = ["# bash completion of ttorch", "_ttorch() {", "    local word verb options", "    COMPREPLY=()",
             '    for word in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do', "        case $word in",
             f"        {'|'.join(verbs)}|help) verb=$word; break ;;", "        esac", "    done", "    case $verb in"]
    for verb in verbs:
        options = options_in(say(program, "help", verb))
        lines.append(f"    {verb}) options='{' '.join(options)}' ;;")
    lines += [f"    help) options='{' '.join(verbs)}' ;;",
              f"    *) options='{' '.join([*verbs, 'help', *options_in(say(program, 'help'))])}' ;;", "    esac",
              '    [[ $2 != -* && -n $verb && $verb != help ]] || mapfile -t COMPREPLY < <(compgen -W "$options" -- "$2")', "}",
              "complete -o default -F _ttorch ttorch"]
    return lines


PAGES = {"ttorch.1": page_of_cli, "ttorch.yaml.5": page_of_settings, "ttorchd.8": page_of_daemon,
         "ttorch-router.8": page_of_router, "ttorch-guard.8": lambda *_: [".so man8/ttorchd.8"], "ttorch": completion}

if __name__ == "__main__":
    print("\n".join(PAGES[sys.argv[1]](sys.argv[3], sys.argv[2])))
