"""Seeded random joins over large, indexed tables. Without char(n) they mean the same in both dialects and in PostgreSQL."""
import random
import re

TABLES = "big", "middle", "small"
# Keys of one family can be compared with each other. "{}" stands for the table's prefix.
KEYS = {"number": ["{}id", "{}k", "coalesce({}k, {}id)", "nullif({}k, 0)", "({}k + 0)"],
        "text": ["{}t", "{}u", "coalesce({}t, {}u)", "({}u || '')", "CAST({}id AS text)", "lower({}t)"],
        "char": ["{}c"]}
FILTERS = ["{}state = 'on'", "{}state = 'off'", "{}state <> 'new'", "{}n = 1", "{}n < 5", "{}n IS NULL", "{}k IS NOT NULL", "{}n IN (2, 3, 7)",
           "{}id > 500000", "{}t >= '5'", "({}n = 3 OR {}state = 'new')", "coalesce({}n, 0) = 0"]
SECOND_KEYS = ["n", "state", "k"]
# Subqueries with a table's columns. SQLite merges some with their reader, and stores others or runs them beside it.
SOURCES = ["SELECT * FROM {table} WHERE {condition}", "SELECT DISTINCT * FROM {table} WHERE {condition}",
           "SELECT id, k + 0 AS k, coalesce(t, u) AS t, u, c, state, 1 AS n FROM {table}", "SELECT * FROM {table} ORDER BY id DESC LIMIT 300",
           "SELECT * FROM {table} WHERE n < 5 UNION ALL SELECT * FROM {table} WHERE {condition}"]


def of(template: str, table: str = "") -> str:
    return template.replace("{}", table + "." if table else "")


class Generator:
    def __init__(self, seed: int, has_char: bool) -> None:
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.families = [family for family in KEYS if has_char or family != "char"]
        self.sizes = dict(zip(TABLES, (self.pick([2000, 3000]), self.pick([150, 400]), self.pick([3, 25]))))
        self.pool = self.random.sample(range(1000, 1_000_000), self.sizes["big"])
        self.indexed = {table: [key for family in self.families for key in KEYS[family] if self.maybe(0.6) or key == "{}id"] for table in TABLES}

    def maybe(self, chance: float) -> bool:
        return self.random.random() < chance

    def value(self, family: str) -> str:
        if self.maybe(0.08):
            return "NULL"
        number = self.pick(self.pool[:self.pick([100, 600, 600, len(self.pool)])])
        return {"number": str(number), "text": f"'{number}'", "char": f"'{number}{self.pick(['', '', ' ', ' x'])}'"}[family]

    def setup(self) -> list[str]:
        statements = []
        for table, size in self.sizes.items():
            states = self.pick([["on"], ["on"] * 20 + ["off", "new"], ["on", "off", "new"]])
            rows = [f"({key}, {self.value('number')}, {self.value('text')}, '{key}', {self.value('char')}, '{self.pick(states)}', "
                    f"{self.pick(['NULL', *map(str, range(10))])})" for key in self.pool[:size]]
            statements += [f"DROP TABLE IF EXISTS {table}",
                           f"CREATE TABLE {table} (id {self.pick(['integer', 'bigint'])} PRIMARY KEY, k integer, t text, u varchar(20), "
                           f"c char({self.pick([9, 9, 12])}), state text, n integer)", f"INSERT INTO {table} VALUES {', '.join(rows)}"]
            indexes = [f"({of(key)}{', ' + self.pick(SECOND_KEYS) if self.maybe(0.2) else ''})" for key in self.indexed[table][1:]]
            indexes = [index.replace("CAST(id AS text)", "(CAST(id AS text))") for index in indexes]
            indexes += [f"({self.pick('ktuc')}) WHERE {of(self.pick(FILTERS))}" for _ in range(2)]
            indexes += [index for index in ("(state)", "(n)", "(state, k)", "(n, t)") if self.maybe(0.2)]
            statements += [f"CREATE INDEX {table}_{i} ON {table} {index}" for i, index in enumerate(indexes)]
        return statements

    def condition(self, table: str) -> str:
        family = self.pick(self.families)
        key = of(self.pick(KEYS[family]), table)
        if self.maybe(0.85):
            return of(self.pick(FILTERS), table)
        return self.pick([f"{key} = {self.value(family)}", f"{key} {self.pick(['', 'NOT '])}IN ({', '.join(self.value(family) for _ in range(4))})"])

    def keys(self, outer: str, inner: str, needs_index: bool) -> tuple[str, str]:
        """needs_index: PostgreSQL would otherwise scan the inner table for each outer row, which is affordable only for a small one."""
        while True:
            family = KEYS[self.pick(self.families)]
            left, right = self.pick(family), self.pick(family)
            if not needs_index or right in self.indexed[inner] or "big" not in (outer, inner) or "small" in (outer, inner):
                return of(left, outer), of(right, inner)

    def source(self, table: str) -> str:
        return f"({self.pick(SOURCES).format(table=table, condition=self.condition(table))}) {table}" if self.maybe(0.2) else table

    def second_key(self, outer: str, inner: str) -> str:
        """Often nothing. An index on such a column is a poor way to join."""
        column = self.pick(SECOND_KEYS)
        return f" AND {outer}.{column} {self.pick(['=', '=', 'IS NOT DISTINCT FROM', '<='])} {inner}.{column}" if self.maybe(0.3) else ""

    def joined(self, tables: list[str]) -> tuple[str, list[str]]:
        """A FROM clause, and the keys that it compares."""
        sql, used = self.source(tables[0]), [tables[0] + ".id"]
        for i, table in enumerate(tables[1:], 1):
            kind = self.pick(["", "", "LEFT", "RIGHT", "FULL"])
            keys = self.keys(self.pick(tables[:i]), table, False)
            sql += f" {kind} JOIN {self.source(table)} ON {' = '.join(self.random.sample(keys, 2))}{self.second_key(self.pick(tables[:i]), table)}"
            sql += f" AND {self.condition(self.pick(tables[:i + 1]))}" if self.maybe(0.25) else ""
            used += [*keys, table + ".id"]
        return sql, used

    def semijoin(self, outer: str, inner: list[str]) -> str:
        left, right = self.keys(outer, inner[0], True)
        rest, negation = f"FROM {self.joined(inner)[0]} WHERE {self.condition(self.pick(inner))}", self.pick(["", "", "NOT "])
        forms = [f"{left} {negation}IN (SELECT {right} {rest}{self.pick(['', f' AND {right} IS NOT NULL'])})",
                 f"({left}, {outer}.n) {negation}IN (SELECT {right}, {inner[0]}.n {rest})",
                 f"{negation}EXISTS (SELECT 1 {rest} AND {right} = {left}{self.second_key(outer, inner[0])})"]
        if len(inner) == 1:
            forms.append(f"1 < (SELECT count(*) {rest} AND {left} = {right})")
        return self.pick(forms)

    def query(self, tables: list[str]) -> str:
        others, tables = ([], tables) if self.maybe(0.3) else (tables[2:], tables[:2])
        source, keys = self.joined(tables)
        conditions = [self.condition(self.pick(tables)) for _ in range(self.pick([0, 1, 1, 2]))]
        if self.maybe(0.15):  # SQLite substitutes such a constant in the other conditions
            column = self.pick(re.findall(r"\w+\.\w+", " ".join(keys)))
            # In SQLite, a computed number has no affinity and never equals a text.
            quote = "" if column.endswith(".k") and f"1 AS n FROM {column.removesuffix('.k')})" in source else "'"
            conditions.append(f"{column} = {quote}{self.pick(self.pool[:25])}{quote}")
        if others and self.maybe(0.35):
            conditions.append(self.semijoin(self.pick(tables), others))
        elif others == ["small"] and self.maybe(0.1):
            source += " CROSS JOIN small"
            conditions.append(f"small.n = {tables[0]}.n")
        rest = f"FROM {source}" + (" WHERE " + " AND ".join(conditions) if conditions else "")
        order = ", ".join(f"{i} {self.pick(['ASC', 'DESC'])} NULLS {self.pick(['FIRST', 'LAST'])}" for i in range(1, len(keys) + 1))
        totals = "count(*), " + ", ".join(f"sum({table}.k), count({table}.id)" for table in tables) + f", count(DISTINCT {self.pick(keys)})"
        return self.pick([f"SELECT {totals} {rest}", f"SELECT {self.pick(tables)}.state, {totals} {rest} GROUP BY 1 ORDER BY 1 NULLS LAST",
                          f"SELECT {self.pick(['', 'DISTINCT '])}{', '.join(keys)} {rest} ORDER BY {order} LIMIT 40"])

    def statement(self) -> str:
        """A write is followed by a query of its effect."""
        tables = self.random.sample(TABLES, 3)
        if self.maybe(0.85):
            return self.query(tables)
        target, inner = tables[0], tables[1:self.pick([2, 3])]
        change = f"UPDATE {target} SET {self.pick(['n = 77', f'k = {target}.id', 't = NULL'])}"
        write = self.pick([f"DELETE FROM {target} WHERE {self.semijoin(target, inner)}", f"{change} WHERE {self.semijoin(target, inner)}",
                           f"{change} FROM {inner[0]} WHERE {' = '.join(self.keys(target, inner[0], False))} AND {self.condition(inner[0])}"])
        return f"{write}; SELECT count(*), sum(k), sum(n), count(t) FROM {target}"
