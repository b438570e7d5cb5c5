"""Finds PL/pgSQL whose result depends on what its session has run before.

A session prepares each expression when it first reaches it, and takes the types of a record's
fields from the value that the record has then. This fails if the record has no value, even where
`or` would not evaluate the field. The expression later fails if the field's type has changed.
plpgsql_check reports neither. A test misses both if its session took another branch first.
"""

import re

import pglast

UNASSIGNED = 0
"""In a set of the lines that may have assigned a record, the state before any of them."""

_COMMENT_OR_STRING = re.compile(r"--[^\n]*|'[^']*'")
_DECLARATION = re.compile(r"(\w+) record\b")
# The parser does not know the fields of a composite type, so it rejects them as targets.
_FIELD_ASSIGNMENT = re.compile(r"\b(\w+)(\.\w+) :=")
_FIELD_TARGET = re.compile(r"\binto \w+(?:\.\w+)?(?:,\s+\w+(?:\.\w+)?)*")


def problems(definition):
    """Return the line and a description of each such use of a record in a CREATE FUNCTION."""
    records = set(_DECLARATION.findall(_COMMENT_OR_STRING.sub(" ", definition)))
    if not records:
        return []
    text = _FIELD_ASSIGNMENT.sub(r"perform \1\2,", definition)
    text = _FIELD_TARGET.sub(lambda found: re.sub(r"\.\w+", "", found[0]), text)
    (parsed,) = pglast.parse_plpgsql(text)
    function = parsed["PLpgSQL_function"]
    flow = _Flow(function["datums"])
    flow.run([function["action"]], {(name, UNASSIGNED) for name in records})
    return sorted(flow.problems)


class _Flow:
    """Follows every path of a function. A state is a set of (record, line of its assignment).

    An unreachable statement has the empty state, so the state after a branch is a union.
    """

    def __init__(self, datums):
        self.names = [next(iter(datum.values())).get("refname") for datum in datums]
        self.problems = set()
        self.jumps = []
        self.raising = set()

    def run(self, statements, state):
        for statement in statements:
            ((kind, node),) = statement.items()
            self.raising |= state
            state = self._step(kind.removeprefix("PLpgSQL_stmt_"), node, state)
        return state

    def _step(self, kind, node, state):
        if kind == "block":
            return self._block(node, state)
        if kind == "if":
            return self._branches(node, state)
        if kind in ("loop", "while", "fori", "fors", "dynfors", "foreach_a"):
            return self._loop(kind, node, state)
        assert kind != "case", "CASE statements are not supported"
        self._check(node, state)
        if kind == "exit":
            self.jumps.append((node.get("label"), node.get("is_exit", False), state))
            return state if "cond" in node else set()
        if kind == "return" or (kind == "raise" and node["elog_level"] > 19):  # above WARNING
            return set()
        if kind == "assign":
            return _assign(state, self.names[node.get("varno", 0)], node["lineno"])
        return _assign(state, _record_in(node.get("target")), node.get("lineno"))

    def _block(self, node, state):
        outer, self.raising = self.raising, set()
        state = self.run(node.get("body", []), state)
        failed, self.raising = self.raising, self.raising | outer
        handlers = node.get("exceptions", {}).get("PLpgSQL_exception_block", {}).get("exc_list", [])
        for handler in handlers:
            state = state | self.run(handler["PLpgSQL_exception"].get("action", []), failed)
        return state

    def _branches(self, node, state):
        others = [each["PLpgSQL_if_elsif"] for each in node.get("elsif_list", [])]
        after = self.run(node.get("else_body", []), state)
        for branch in (node, *others):
            self._check({"lineno": branch["lineno"], "cond": branch["cond"]}, state)
            after = after | self.run(branch.get("then_body", branch.get("stmts", [])), state)
        return after

    def _loop(self, kind, node, state):
        """FOR assigns its record even if the query returns no row."""
        header = {key: value for key, value in node.items() if key not in ("body", "var")}
        self._check(header, state)
        outer, repeated = self.jumps, set()
        for _ in range(2):
            self.jumps = []
            start = _assign(state | repeated, _record_in(node.get("var")), node["lineno"])
            repeated = self.run(node.get("body", []), start)
            after = set() if kind == "loop" else start
            for jump in self.jumps:
                label, is_exit, jumped = jump
                if label not in (None, node.get("label")):
                    outer.append(jump)
                elif is_exit:
                    after = after | jumped
                else:
                    repeated = repeated | jumped
        self.jumps = outer
        if kind == "while":
            self._check(header, state | repeated)
        return after if kind == "loop" else after | repeated

    def _check(self, node, state):
        for name in set(re.findall(r"(?<![\w.])(\w+)\.[\w*]", " ".join(_expressions(node)))):
            lines = sorted(line for record, line in state if record == name)
            if UNASSIGNED in lines:
                self.problems.add((node["lineno"], f"{name} may be unassigned"))
            elif len(lines) > 1:
                self.problems.add((node["lineno"], f"{name} has several sources"))


def _assign(state, name, line):
    return {(record, line if record == name else earlier) for record, earlier in state}


def _record_in(target):
    return (target or {}).get("PLpgSQL_rec", {}).get("refname")


def _expressions(node):
    """Yield the SQL of a statement, without strings and comments."""
    if isinstance(node, dict) and "PLpgSQL_expr" in node:
        yield _COMMENT_OR_STRING.sub(" ", node["PLpgSQL_expr"]["query"])
    elif isinstance(node, dict | list):
        for child in node.values() if isinstance(node, dict) else node:
            yield from _expressions(child)
