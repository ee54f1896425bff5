"""Seeded random histories of a schema and its rows, for comparing the postgresql dialect with PostgreSQL.

The generator keeps no model of its own: it reads the reference's catalog after each schema change. The first column of a table is
a unique integer that is never dropped, so that joins and orders can be determined. Values are few, so that keys collide."""
import collections
import random
import re

from sqlrandom import quoted

Column = collections.namedtuple("Column", "name declaration kind is_generated")
Relation = collections.namedtuple("Relation", "name is_view columns constraints keys indexes referring")

NAMES = ["id", "name", "n", "v", "V", "hostName", "hostname", "desc", "end", "order", "when", "null", "is", "length", "lower", "min", "max", "iif",
         "glob", "text", 'a"b', "it's", "a b", "é", "rowid", "_rowid_", "c1", "value", "$1", "x", "*/", "[a]"]
RELATIONS = ["host", "Host", "vm", "disk", "order", "end", "length", "lower", 'p"q', "it's", "new", "v", "é t"]
BARE = {"id", "name", "n", "v", "hostname", "length", "lower", "min", "max", "iif", "glob", "rowid", "c1", "host", "vm", "disk"}
# As format_type() spells them.
KINDS = {"integer": "int", "bigint": "int", "smallint": "int", "text": "text", "character varying(2)": "text", "character varying(8)": "text",
         "character(3)": "text", "bpchar": "text", "numeric(6,2)": "numeric", "numeric(4,0)": "numeric", "boolean": "bool", "jsonb": "jsonb",
         "interval": "interval", "inet": "inet", "date": "date", "timestamp without time zone": "timestamp", "integer[]": "int[]",
         "numeric[]": "numeric[]"}
DECLARATIONS = ["integer"] * 6 + ["text"] * 5 + ["numeric(6,2)", "numeric(4,0)"] * 2 + ["jsonb", "bigint", *KINDS]
VALUES = {
    "int": ["0", "1", "2", "3", "4", "5"] * 5 + ["-1", "40000", "3000000000"],
    "text": ["a", "A", "é", "É", "ß", "σ", "Σ", "ab", "a ", "", "1"] * 3 + ["École", "éCOLE", "a_b%"],
    "numeric": ["1", "1.00", "1.5", "2.25", "-3"], "bool": ["t", "f"],
    "jsonb": ['{"a": 1}', '{"a": 1.0}', '{"a": "É", "b": true}', '{"a": "1"}', '{"a": null}', '{"a": {"b": 2}}', '["a", 1]', "1.0", "1.00"],
    "interval": ["1 day", "24:00:00", "1 mon", "30 days"], "inet": ["10.0.0.1", "10.0.0.1/32", "10.0.0.1/8", "192.168.0.1", "::1"],
    "date": ["2024-02-29", "2023-12-31"], "timestamp": ["2024-02-29", "2024-02-29 12:30:00.5"],
    "int[]": ["{}", "{1,2}", "{2,NULL}"], "numeric[]": ["{1.0}", "{1.00}", "{}"],
}
WORDS = {"cmp": ["=", "<>", "<>", "<", ">="], "like": ["'é%'", "'a%'", "'_'", "'%\\_%'", "'%E'"], "regex": ["'^[a-z]'", "'É'", "'^\\w+$'", "'\\d'"]}
# <kind> is an expression of that kind, and <T> repeats a kind.
RULES = {
    "bool": ["<T> <cmp> <T>", "<int> <cmp> <int>", "<text> <cmp> <text>", "<T> IS NOT NULL", "<T> IS DISTINCT FROM <T>", "<bool> OR <bool>",
             "NOT <bool>", "<int> IN (1, 2, <int>)", "<int> NOT BETWEEN 4 AND <int>", "<text> NOT LIKE <like>", "<text> NOT ILIKE <like>",
             "<text> ~ <regex>", "<text> !~* <regex>", "<jsonb> ? 'a'", "NOT <jsonb> @> <jsonb>", "<inet> <<= '10.0.0.0/8'",
             "<jsonb> ->> 'a' <> '1'"],
    "int": ["<int> + 1", "<int> * <int>", "<int> % 3", "length(<text>)", "abs(<int>)", "- <int>", "greatest(<int>, <int>)", "<bool>::int"],
    "text": ["lower(<text>)", "upper(<text>)", "lower(<text>)", "left(<text>, <int>::int)", "<text> || <text>", "<int>::text", "trim(<text>)",
             "<jsonb> ->> 'a'", "<jsonb> #>> '{a,b}'", "replace(<text>, 'a', 'É')"],
    "jsonb": ["<jsonb> -> 'a'", "<jsonb> -> 0"],
}
ANY_KIND_RULES = ["CASE WHEN <bool> THEN <R> ELSE <R> END", "coalesce(<R>, <R>)"]
COMPARABLE = ["int", "text", "numeric", "bool", "date", "timestamp"]
ACTIONS = ["CASCADE"] * 4 + ["SET NULL", "SET NULL", "SET DEFAULT", "RESTRICT", "NO ACTION"]

RELATIONS_SQL = """SELECT relname, relkind = 'v',
    ARRAY(SELECT json_build_array(attname, format_type(atttypid, atttypmod), attgenerated) FROM pg_attribute
          WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
    ARRAY(SELECT conname::text FROM pg_constraint WHERE conrelid = c.oid AND conkey IS DISTINCT FROM '{1}' ORDER BY oid),
    ARRAY(SELECT json_build_array(conname, ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey) ORDER BY attnum))
          FROM pg_index LEFT JOIN pg_constraint ON conindid = indexrelid AND contype <> 'f'
          WHERE indrelid = c.oid AND indisunique AND indexprs IS NULL AND indpred IS NULL ORDER BY indexrelid),
    ARRAY(SELECT indexrelid::regclass::text FROM pg_index WHERE indrelid = c.oid AND indexrelid::regclass::text ~ '^i[0-9]' ORDER BY indexrelid),
    ARRAY(SELECT attname::text FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = conkey[1]
          WHERE conrelid = c.oid AND contype = 'f')
    FROM pg_class c WHERE oid >= 16384 AND relnamespace = 2200 AND relkind IN ('r', 'v') ORDER BY oid"""


def identifier(name):
    return name if name in BARE else '"' + name.replace('"', '""') + '"'


def column_of(name, declaration, generated=""):
    kind = KINDS.get(declaration) or ("text" if declaration.startswith("character") else "numeric")
    return Column(name, declaration, kind, bool(generated))


def read_schema(reference):
    return [Relation(name, is_view, [column_of(*column) for column in columns], *rest)
            for name, is_view, columns, *rest in reference.execute(RELATIONS_SQL, prepare=True)]


class History:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.schema = []
        self.renamed = []  # a new table of that name would have constraints that PostgreSQL numbers across tables
        self.targets = {}  # of ON CONFLICT, for each index

    def chance(self, share):
        return self.random.random() < share

    def maybe(self, share, text):
        return text if self.chance(share) else ""

    # --- names ---

    def name(self, item):
        """Now and then in another case, which is another name."""
        return identifier(self.pick([item.name.lower(), item.name.upper()]) if self.chance(0.004) else item.name)

    def new_name(self, names, used):
        taken = {item.name if self.chance(0.3) else item.name.lower() for item in used}
        return self.pick([name for name in names if name not in taken and name.lower() not in taken] or [f"t{self.random.randrange(10**9)}"])

    def new_relation(self):
        return self.new_name([name for name in RELATIONS if name not in self.renamed], self.schema)

    def tables(self):
        return [r for r in self.schema if not r.is_view]

    def scope(self, relation, alias=None):
        return [(c.kind, (f"{alias}." if alias else "") + self.name(c)) for c in relation.columns]

    def key(self, relation, alias):
        return f"{alias}.{identifier(relation.columns[0].name)}"

    def is_key(self, table, column):
        return any(names == [column.name] for _, names in table.keys)

    def new_key(self, table):
        """PostgreSQL ties a foreign key to one of two equal keys, and the store to either. So no column gets two."""
        columns = self.random.sample(table.columns, min(len(table.columns), 2))
        return ", ".join(map(self.name, columns[:1] if self.chance(0.6) and not self.is_key(table, columns[0]) else columns))

    # --- expressions ---

    def literal(self, kind):
        return quoted(self.pick(VALUES[kind]))

    def expression(self, kind, scope, depth=1):
        if depth == 0 or self.chance(0.25 if kind != "bool" else 0.05):
            columns = [sql for own, sql in scope if own == kind]
            if columns and self.chance(0.75):
                return self.pick(columns)
            return f"({self.pick(VALUES[kind])})" if kind == "int" else f"{self.literal(kind)}::{kind}"
        bound = {"R": kind, "T": self.pick([own for own, _ in scope if own in COMPARABLE] or ["int"])}

        def replace(match):
            word = match.group(1)
            return self.pick(WORDS[word]) if word in WORDS else self.expression(bound.get(word, word), scope, depth - 1)
        return "(" + re.sub(r"<(\w+)>", replace, self.pick(RULES[kind] if kind in RULES and self.chance(0.9) else ANY_KIND_RULES)) + ")"

    def condition(self, scope):
        return self.expression("bool", scope, self.pick([1, 1, 2]))

    def on_columns(self, kind, scope):
        """An expression that uses a column, unless several attempts give none."""
        for _ in range(8):
            sql = self.expression(kind, scope, self.pick([1, 1, 2]))
            if any(column in sql for _, column in scope):
                break
        return sql

    def subquery(self, kind, scope, relation=None):
        """It has one value. Its names may be unqualified, and so hide those of the outer query."""
        relation = relation or self.pick(self.schema)
        inner, key = self.scope(relation, self.pick(["s", "s", None])), self.key(relation, "s")
        source = f"FROM {self.name(relation)} s"
        if kind == "bool":
            return self.pick([f"EXISTS (SELECT 1 {source} WHERE {key} = {self.expression('int', scope, 0)})",
                              f"({self.expression('int', scope, 0)} IN (SELECT {self.expression('int', inner)} {source}))"])
        if kind == "int" and self.chance(0.6):
            return f"(SELECT {self.pick(['count(*)', f'max({key})', f'min({key})'])} {source} WHERE {self.condition(inner + scope)})"
        return f"(SELECT {self.expression(kind, inner + scope)} {source} WHERE {key} <> {self.expression('int', scope, 0)} ORDER BY {key} LIMIT 1)"

    def value(self, column, scope, subqueries=0.1):
        if self.chance(0.06):
            return self.pick(["DEFAULT", "NULL"])
        if self.chance(subqueries):
            return self.subquery(column.kind, scope)
        return self.expression(column.kind, scope) if scope and self.chance(0.6) else self.literal(column.kind)

    # --- schema changes ---

    def reference(self, own=None):
        """A foreign key's clause, and a type for the referring column."""
        parent = self.pick(self.tables() + ([own] if own else []))
        keys = [c for c in parent.columns if self.is_key(parent, c)]
        column = self.pick(keys or parent.columns[:1])
        declaration = column.declaration if self.chance(0.7) else self.pick([d for d in DECLARATIONS if KINDS[d] == column.kind])
        actions = self.maybe(0.8, f" ON DELETE {self.pick(ACTIONS)}") + self.maybe(0.6, f" ON UPDATE {self.pick(ACTIONS)}")
        return f" REFERENCES {self.name(parent)} ({self.name(column)}){actions}", declaration

    def column_definition(self, table):
        name, clauses = self.new_name(NAMES, table.columns), ""
        declaration = self.pick(DECLARATIONS)
        is_reference = self.chance(0.25)
        if is_reference:
            clauses, declaration = self.reference(table)
        column = column_of(name, declaration)
        plain = self.scope(table._replace(columns=[c for c in table.columns if not c.is_generated]))
        if not is_reference and declaration in ("text", "bigint", "boolean", "jsonb") and self.chance(0.25):
            column = column._replace(is_generated=True)
            clauses += f" GENERATED ALWAYS AS ({self.on_columns(column.kind, plain)}) STORED"
        elif self.chance(0.25):
            clauses += f" DEFAULT {self.literal(column.kind)}" + self.maybe(0.2, " NOT NULL")
        clauses += self.maybe(0.12, " UNIQUE") + self.maybe(0.1, f" CHECK ({self.check(table._replace(columns=[*table.columns, column]))})")
        return column, f"{identifier(name)} {declaration}{clauses}"

    def check(self, table):
        scope = self.scope(table, identifier(table.name) if self.chance(0.15) else None)
        return self.on_columns("bool", scope) + self.maybe(0.6, f" OR {self.on_columns('bool', scope)}")

    def create_table(self):
        key = column_of(self.pick(NAMES), self.pick(["integer", "integer", "bigint"]))
        table = Relation(self.new_relation(), False, [key], [], [], [], [])
        items = [f"{identifier(key.name)} {key.declaration} {self.pick(['PRIMARY KEY', 'PRIMARY KEY', 'NOT NULL UNIQUE'])}"]
        for _ in range(self.random.randint(2, 5)):
            column, text = self.column_definition(table)
            table.columns.append(column)
            items.append(text)
        return f"CREATE TABLE {self.maybe(0.2, 'IF NOT EXISTS ')}{identifier(table.name)} ({', '.join(items)})"

    def alteration(self, table):
        column = self.pick(table.columns[1:] or [column_of("missing", "integer")])
        name, any_column = self.name(column), self.pick(table.columns)
        declaration = self.pick([d for d in DECLARATIONS if KINDS[d] == any_column.kind])
        free = self.pick([c for c in table.columns if c.name not in table.referring] or [column_of("missing", "integer")])
        constraint = identifier(self.pick(table.constraints or ["missing"]))
        return self.pick([
            *[lambda: f"ADD {self.maybe(0.3, 'IF NOT EXISTS ')}{self.column_definition(table)[1]}"] * 5,
            *[lambda: f"DROP {self.maybe(0.3, 'IF EXISTS ')}{name}{self.maybe(0.4, ' CASCADE')}"] * 4,
            *[lambda: f"ADD CHECK ({self.check(table)})"] * 2,
            lambda: f"ADD UNIQUE ({self.new_key(table)})",
            lambda: f"ADD FOREIGN KEY ({self.name(free)}){self.reference()[0]}",  # two on one column would act in any order
            lambda: f"DROP CONSTRAINT {constraint}{self.maybe(0.4, ' CASCADE')}",
            lambda: f"ALTER {self.name(any_column)} TYPE {declaration}",
            lambda: f"ALTER {name} TYPE text USING {self.expression('text', self.scope(table))}",
            lambda: f"ALTER {name} {self.pick(['SET DEFAULT ' + self.literal(column.kind), 'DROP DEFAULT', 'SET NOT NULL', 'DROP NOT NULL'])}"])()

    def alter_table(self):
        table = self.pick(self.tables())
        return f"ALTER TABLE {self.name(table)} " + ", ".join(self.alteration(table) for _ in range(self.pick([1, 1, 1, 1, 2])))

    def retype(self):
        """Checks and indexes that calculate with a number, and changes of its width or scale."""
        table = self.pick(self.tables())
        numbers = [c for c in table.columns if c.kind == "numeric"] * 3 + [c for c in table.columns if c.kind == "int"]
        column = self.pick(numbers)
        name, other = self.name(column), self.name(self.pick(numbers))
        check = f"ADD CHECK ({name} * 4 {self.pick(['<> 6', '<> 8', '<> 9', f'- {other} <> 6'])})"
        change = f"ALTER {name} TYPE {self.pick([d for d in KINDS if KINDS[d] == column.kind])}"
        if self.chance(0.2):
            return self.index(table, *self.pick([(f"({name} * 2)", ""), (other, f" WHERE {name} * 4 > 6")]))
        return f"ALTER TABLE {self.name(table)} {self.pick([check, change, change, f'{check}, {change}'])}"

    def rename(self):
        table = self.pick(self.tables())
        if self.chance(0.3):
            self.renamed.append(table.name)
            return f"ALTER TABLE {self.name(table)} RENAME TO {identifier(self.new_relation())}"
        return f"ALTER TABLE {self.name(table)} RENAME {self.name(self.pick(table.columns))} TO {identifier(self.new_name(NAMES, table.columns))}"

    def create_index(self):
        table = self.pick(self.tables())
        scope = self.scope(table)
        expression = f"({self.on_columns(self.pick(['text', 'text', 'int']), scope)})"
        keys = self.new_key(table) if self.chance(0.4) or "((" not in expression else expression + self.maybe(0.3, ", " + self.pick(scope)[1])
        return self.index(table, keys, self.maybe(0.25, f" WHERE {self.on_columns('bool', scope)}"))

    def index(self, table, keys, where):
        name = f"i{len(self.targets)}"
        self.targets[name] = f"({keys}){where}"
        return f"CREATE {self.maybe(0.7, 'UNIQUE ')}INDEX {name} ON {self.name(table)} ({keys}{self.maybe(0.3, ' DESC')}){where}"

    def create_view(self):
        """Its first column is unique too."""
        relation, other = self.pick(self.schema), self.pick(self.schema)
        scope, source = self.scope(relation, "x"), f"{self.name(relation)} x"
        if self.chance(0.3):
            source += f" {self.pick(['', 'LEFT '])}JOIN {self.name(other)} y ON {self.key(other, 'y')} = {self.expression('int', scope, 0)}"
            scope += self.scope(other, "y")
        values = [self.key(relation, "x"), self.pick(scope)[1], self.expression(self.pick(["text", "int", "bool"]), scope, 2)]
        values += [self.subquery("int", scope)] * self.chance(0.2)
        targets = ", ".join(f"{value} AS {identifier(name)}" for value, name in zip(values, self.random.sample(NAMES, 4)))
        where = self.maybe(0.4, f" WHERE {self.condition(scope)}")
        return f"CREATE VIEW {identifier(self.new_relation())} AS SELECT {targets} FROM {source}{where}"

    def replace_view(self):
        """Its columns keep their names and kinds, but not always their lengths and scales."""
        views, table = [r for r in self.schema if r.is_view], self.pick(self.tables())
        if not views:
            return self.create_view()
        view, targets = self.pick(views), []
        for column in view.columns:
            value = self.expression(column.kind, self.scope(table, "x")) if targets else self.key(table, "x")
            declaration = column.declaration if self.chance(0.8) else self.pick([d for d in KINDS if KINDS[d] == column.kind])
            targets.append(f"{value}::{declaration} AS {identifier(column.name)}")
        return f"CREATE OR REPLACE VIEW {self.name(view)} AS SELECT {', '.join(targets)} FROM {self.name(table)} x"

    def drop(self):
        relation = self.pick(self.schema)
        if relation.indexes and self.chance(0.7):
            return f"DROP INDEX {self.pick(relation.indexes)}"
        verb = "DROP VIEW" if relation.is_view else self.pick(["DROP TABLE", "DROP TABLE IF EXISTS", "TRUNCATE"])
        return f"{verb} {self.name(relation)}{self.maybe(0.5, ' CASCADE')}"

    # --- writes ---

    def returning(self, scope):
        items = [lambda: "x.*", lambda: self.pick(scope)[1], lambda: self.pick(scope)[1], lambda: self.expression("text", scope),
                 lambda: self.pick(["to_jsonb(x)", "row_to_json(x)"]), lambda: self.subquery(self.pick(["int", "bool", "text"]), scope)]
        return " RETURNING " + ", ".join(self.pick(items)() for _ in range(self.pick([1, 2]))) if self.chance(0.5) else ""

    def assignments(self, table, scope, subqueries):
        columns = [c for c in table.columns if not c.is_generated]
        columns = columns[1:] if self.chance(0.75) and columns[1:] else columns
        chosen = self.random.sample(columns, min(len(columns), self.pick([1, 1, 2])))
        return ", ".join(f"{self.name(c)} = {self.value(c, scope, subqueries)}" for c in chosen)

    def conflict(self, table):
        constraint, names = self.pick(table.keys)
        target = f"ON CONSTRAINT {identifier(constraint)}" if constraint and self.chance(0.4) else f"({', '.join(map(identifier, names))})"
        if table.indexes and self.chance(0.2):
            target = self.targets[self.pick(table.indexes)]
        if self.chance(0.3):
            return f" ON CONFLICT {self.maybe(0.5, target)} DO NOTHING"
        scope = self.scope(table, "x") + self.scope(table, "excluded")
        return f" ON CONFLICT {target} DO UPDATE SET {self.assignments(table, scope, 0.15)}{self.maybe(0.3, ' WHERE ' + self.condition(scope))}"

    def insert(self):
        table = self.pick(self.tables())
        columns = [table.columns[0], *(c for c in table.columns[1:] if not c.is_generated and self.chance(0.75))]
        if self.chance(0.15):
            source = self.pick(self.schema)
            values = [f"{self.key(source, 'y')} + {self.pick('0126')}", *(self.expression(c.kind, self.scope(source, "y")) for c in columns[1:])]
            rows = f"SELECT {', '.join(values)} FROM {self.name(source)} y ORDER BY {self.key(source, 'y')} LIMIT 4"
        else:
            rows = "VALUES " + ", ".join(f"({', '.join([str(key), *(self.value(c, [], 0.03) for c in columns[1:])])})"
                                         for key in self.random.sample(range(9), self.pick([1, 1, 1, 2, 3])))
        conflict = self.conflict(table) if self.chance(0.6) else ""
        return f"INSERT INTO {self.name(table)} AS x ({', '.join(map(self.name, columns))}) {rows}{conflict}{self.returning(self.scope(table, 'x'))}"

    def rows(self, table, word):
        """The clauses that choose the rows of an UPDATE or DELETE, each at most once, and the scope that they give."""
        scope = self.scope(table, self.pick(["x", "x", None]))
        if self.chance(0.25):
            other, scope = self.pick(self.schema), self.scope(table, "x")
            return (f" {word} {self.name(other)} y WHERE {self.key(other, 'y')} = {self.expression('int', scope)}", scope + self.scope(other, "y"))
        one = f"{self.key(table, 'x')} = {self.random.randrange(9)}"
        return " WHERE " + self.pick([one, one, self.condition(scope), self.subquery("bool", scope), f"random() < 2 AND {one}"]), scope

    def update(self):
        table = self.pick(self.tables())
        rows, scope = self.rows(table, "FROM")
        moved = f"{self.name(table.columns[0])} = {self.key(table, 'x')} + 20"  # it collides with no other key, and so cascades
        return f"UPDATE {self.name(table)} x SET {moved if self.chance(0.15) else self.assignments(table, scope, 0.2)}{rows}{self.returning(scope)}"

    def delete(self):
        table = self.pick(self.tables())
        rows, scope = self.rows(table, "USING")
        return f"DELETE FROM {self.name(table)} x{rows}{self.returning(scope)}"

    def write_after_with(self):
        """The query of WITH sees the rows from before the write."""
        relation = self.pick(self.schema)
        self.schema.append(relation._replace(name="w", is_view=True))
        write = self.pick([self.insert, self.update, self.delete])()
        self.schema.pop()
        return f'WITH w AS {self.maybe(0.3, "MATERIALIZED ")}(SELECT * FROM {self.name(relation)}) {write}'

    # --- queries ---

    def query(self):
        a, b = self.pick(self.schema), self.pick(self.schema)
        x, y, key_x, key_y = self.scope(a, "x"), self.scope(b, "y"), self.key(a, "x"), self.key(b, "y")
        one, other = f"{self.name(a)} x", f"{self.name(b)} y"
        match = f"{key_y} {self.pick(['=', '>', '<>'])} {self.expression('int', x, 0)}"
        json = self.pick(["json", "jsonb"])
        return self.pick([
            lambda: f"SELECT * FROM {one} WHERE {self.condition(self.scope(a))}",
            lambda: f"SELECT {key_x}, {self.subquery(self.pick(['int', 'text', 'bool']), self.scope(a))} AS s FROM {one}",
            lambda: f"SELECT x.*, y.* FROM {one} {self.pick(['', 'LEFT', 'RIGHT'])} JOIN {other} ON {match}",
            lambda: f"SELECT {self.pick(['row_to_json', 'to_json', 'to_jsonb'])}(y) FROM {one} LEFT JOIN {other} ON {match}",
            lambda: f"SELECT {key_x}, {json}_agg(y ORDER BY {key_y}) FROM {one} LEFT JOIN {other} ON {match} GROUP BY 1",
            lambda: f"SELECT {key_x}, (SELECT coalesce({json}_agg(r ORDER BY k), '[]') FROM (SELECT {key_y} AS k, {self.pick(y)[1]} "
                    f"FROM {other} WHERE {match}) r) FROM {one}",
            lambda: f"SELECT {key_x}, l.* FROM {one} {self.pick(['', 'LEFT'])} JOIN LATERAL (SELECT {self.pick(y)[1]}, "
                    f"{self.expression('text', x + y)} AS e FROM {other} WHERE {match} ORDER BY {key_y} DESC LIMIT 1) l ON true",
            lambda: f"SELECT {key_x}, l.n FROM {one}, LATERAL (SELECT count(*) AS n FROM {other} WHERE {match}) l WHERE l.n <> 1",
            lambda: f"SELECT {key_x}, d, d ->> 'a' FROM {one}, jsonb_array_elements(jsonb_build_array({self.expression('jsonb', x)}, 1)) d",
            lambda: f"SELECT {key_x}, g + u FROM {one}, generate_series(1, {key_x} % 3) g, unnest({self.expression('int[]', x, 0)}) u",
            lambda: f"WITH w AS (SELECT {key_x} AS k, random() AS r FROM {one}) SELECT k, a.r = b.r FROM w a JOIN w b USING (k)",
            lambda: f"SELECT k, u = u FROM (SELECT {key_x} AS k, gen_random_uuid() AS u FROM {one}) s"])()

    def statement(self):
        if len(self.tables()) < 2:
            return self.create_table()
        room = len(self.schema) < 5
        weights = {self.create_table: 1 * room, self.create_view: 3 * room, self.alter_table: 7, self.rename: 1, self.create_index: 2.5,
                   self.retype: 4, self.replace_view: 1 * room, self.drop: 0.7,
                   self.insert: 36, self.update: 19, self.delete: 5, self.write_after_with: 5, self.query: 20}
        return self.random.choices(list(weights), weights.values())[0]()
