"""How the checks answer."""
import sys


class Skip(list):
    """In the place of what is wrong: this case could not be checked."""

    def __init__(self, reason):
        super().__init__()
        self.reason = reason


def report(cases):
    """Prints TAP for pairs of a name and what is wrong there. Returns the exit status."""
    print(f"1..{len(cases)}")
    for number, (name, wrong) in enumerate(cases, 1):
        print(f"{'not ok' if wrong else 'ok'} {number} - {name}" + (f" # SKIP {wrong.reason}" if isinstance(wrong, Skip) else ""), flush=True)
        for text in wrong:
            print("\n".join(f"# {line}" for line in text.splitlines()), file=sys.stderr)
    return 1 if any(wrong for _, wrong in cases) else 0
