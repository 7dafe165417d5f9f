#pragma once
// Generates schemas, migrations, changes and queries from a seed. The generator does not track the
// schema, so some statements fail, and those failures are compared too.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/base/prng.hpp>

namespace sqlited::testing {

// In a template, `|` followed by a newline separates statements, and these letters after `%` stand
// for generated text: T and P are table names that stay the same within the template, c is a
// column, v a value, e an expression, n a small number, w a word, o a conflict clause, a a foreign
// key action, d a deferral, and b ON or OFF.
inline constexpr std::string_view schema_templates[] = {
    "CREATE TABLE %T(id INTEGER PRIMARY KEY, a UNIQUE, b, c DEFAULT (json_array(1, json('{}'))))",
    "CREATE TABLE %T(id INTEGER PRIMARY KEY AUTOINCREMENT, a, b REFERENCES %P ON DELETE %a %d, c)",
    "CREATE TABLE %T(id INTEGER PRIMARY KEY, a NOT NULL, b REFERENCES %P %d, c)",
    "CREATE TABLE %T(id PRIMARY KEY DEFAULT 9, a COLLATE NOCASE, b, c) WITHOUT ROWID",
    "CREATE TABLE %T(id INTEGER PRIMARY KEY, a ANY, b INT, c TEXT CHECK (json_valid(c))) STRICT",
    "CREATE TABLE %T(id INTEGER PRIMARY KEY, a, b, c, g AS (json_quote(a)) STORED)"};

inline constexpr std::string_view migration_templates[] = {
    "CREATE INDEX i%n ON %T(%c, iif(json_valid(a), a ->> '$.k', NULL))",
    "CREATE UNIQUE INDEX i%n ON %T(%c) WHERE json_valid(%c)",
    "DROP INDEX i%n",
    "DROP TABLE %T",
    "ALTER TABLE %T RENAME TO spare|\nALTER TABLE spare RENAME TO %T",
    "ALTER TABLE %T ADD x%n DEFAULT %n CHECK (x%n IS NOT 2)",
    "ALTER TABLE %T RENAME c TO d|\nALTER TABLE %T RENAME d TO c",
    "ALTER TABLE %T DROP x%n",
    ("CREATE TRIGGER u_%T AFTER UPDATE ON %T WHEN new.id < 3 BEGIN "
     "UPDATE %T SET c = json_object('n', new.id) WHERE id = new.id + 1; END"),
    ("CREATE TRIGGER i_%T AFTER INSERT ON %T BEGIN INSERT INTO search VALUES(new.a); "
     "REPLACE INTO boxes VALUES(%n, 0, %n); END"),
    ("CREATE TRIGGER d_%T BEFORE DELETE ON %T BEGIN DELETE FROM search WHERE search MATCH '%w'; "
     "SELECT raise(ROLLBACK, 'protected') WHERE old.id = 1; END"),
    "DROP TRIGGER i_%T",
    "CREATE VIEW v%n AS SELECT json_group_array(json_array(id)) AS j FROM %T",
    "CREATE VIEW v%n AS SELECT highlight(search, 0, '<', '>') FROM search WHERE body MATCH '%w'",
    "CREATE VIEW v%n AS SELECT id FROM boxes WHERE high > %n",
    "DROP VIEW v%n",
    "ANALYZE",
    "REINDEX",
    "UPDATE sqlite_sequence SET seq = seq + %n",
    "PRAGMA User_Version = %n",
    "PRAGMA recursive_triggers = %b",
    "PRAGMA legacy_alter_table = %b"};

inline constexpr std::string_view data_templates[] = {
    "INSERT %o INTO %T(a, b, c) VALUES(%v, %n, %v), (%v, %n, %e)",
    "INSERT %o INTO %T(id, a, b) VALUES(%n, %v, NULL), (%n, %e, %n)",
    "INSERT %o INTO %T(id, a) VALUES(%n, %v), (%v, %v)",
    "INSERT INTO %T(id, a) VALUES(%n, %v) ON CONFLICT DO UPDATE SET c = %e RETURNING id, c",
    "INSERT %o INTO %T(a) SELECT value FROM json_each('[1, \"two\", [3]]')",
    "UPDATE %o %T SET %c = %e WHERE id >= %n",
    "DELETE FROM %T WHERE id = %n",
    "INSERT INTO search VALUES('%w %w'), (%v)",
    "UPDATE search SET body = '%w' WHERE search MATCH '%w'",
    "INSERT INTO search(search) VALUES('optimize')",
    "INSERT %o INTO boxes VALUES(%n, %n, %n)",
    "SELECT * FROM %T AS l LEFT JOIN %P AS r ON l.b = r.id ORDER BY l.id",
    "SELECT %e, %e, json_array(%e)",
    "SELECT json_group_object(id, json_array(id)), json_array(json_group_array(%c)) FROM %T",
    "SELECT json_group_array(json_array(id)) OVER (ORDER BY id ROWS 1 PRECEDING) FROM %T",
    "SELECT rowid, snippet(search, 0, '[', ']', '', 3) FROM search('%w') ORDER BY rank, rowid",
    "SELECT * FROM boxes WHERE low <= %n ORDER BY id",
    "SELECT * FROM v%n",
    "SELECT name, type FROM pragma_table_info('%T')",
    "PRAGMA foreign_key_list(%T)",
    "PRAGMA foreign_key_check(%T)"};

inline constexpr std::string_view rebuild_template =
    "PRAGMA foreign_keys = OFF|\nBEGIN|\nCREATE TABLE next(id INTEGER PRIMARY KEY, a, b, c)|\n"
    "INSERT OR IGNORE INTO next(a, b) SELECT a, b FROM %T ORDER BY id|\nDROP TABLE %T|\n"
    "ALTER TABLE next RENAME TO %T|\nCOMMIT|\nPRAGMA foreign_keys = %b";

class sql_generator {
public:
    using script = std::vector<std::string>;

    explicit sql_generator(raftkit::u64 seed) : random_(seed) {}

    bool one_in(raftkit::u64 count) { return random_.next() % count == 0; }

    script table() { return expand(pick(schema_templates)); }
    script rebuild() { return expand(rebuild_template); }

    // Returns a few statements, some of them inside savepoints that are all released.
    script statements() {
        script all;
        for (int count = 0; count == 0 || (count < 6 && !one_in(4)); ++count) {
            const script next = one_in(8)   ? enclose("SAVEPOINT s", "ROLLBACK TO S", "RELEASE s")
                                : one_in(8) ? table()
                                : one_in(4) ? expand(pick(migration_templates))
                                            : expand(pick(data_templates));
            all.insert(all.end(), next.begin(), next.end());
        }
        return all;
    }

    // Returns a transaction. The final ROLLBACK ends it if the COMMIT fails.
    script transaction() {
        script all = enclose("BEGIN", "PRAGMA user_version", one_in(4) ? "SELECT 1" : "COMMIT");
        if (one_in(3)) all.insert(all.begin() + 1, "PRAGMA defer_foreign_keys = ON");
        all.insert(all.end(), {"ROLLBACK", "PRAGMA defer_foreign_keys = OFF"});
        return all;
    }

private:
    std::string_view pick(std::span<const std::string_view> choices) {
        return choices[random_.next() % choices.size()];
    }
    std::string_view pick(std::initializer_list<std::string_view> choices) {
        return pick(std::span(choices.begin(), choices.size()));
    }

    script enclose(const char* first, const char* sometimes, const char* last) {
        script all = statements();
        all.insert(all.begin(), first);
        if (one_in(2)) all.emplace_back(sometimes);
        all.emplace_back(last);
        return all;
    }

    std::string_view substitute(char letter) {
        switch (letter) {
            case 'T': return table_;
            case 'P': return parent_;
            case 'c': return pick({"a", "b", "c"});
            case 'n': return pick({"1", "2", "3", "4"});
            case 'w': return pick({"red", "green", "blue"});
            case 'b': return pick({"ON", "OFF", "1"});
            case 'a': return pick({"CASCADE", "SET NULL", "RESTRICT", "NO ACTION"});
            case 'd': return pick({"", "DEFERRABLE INITIALLY DEFERRED"});
            case 'o': return pick({"", "", "OR REPLACE", "OR IGNORE", "OR FAIL", "OR ROLLBACK"});
            case 'v': return pick({"%n", "%n.5", "'%w'", "NULL", R"('{"k":[%n]}')", "'[%n]'"});
            default:
                return pick({"%v", "%n + %v", "json(%v)", "json_object('k', %e)", "%v -> '$.k'",
                             "%v ->> '$[0]'", "json_set('{}', '$.x', %e)", "hex(%v)",
                             "json_extract(%v, '$.k')", "coalesce(%v, %e)"});
        }
    }

    std::string fill(std::string_view pattern) {
        std::string text;
        for (std::size_t index = 0; index < pattern.size(); ++index) {
            text += pattern[index] == '%' ? fill(substitute(pattern[++index]))
                                          : std::string(1, pattern[index]);
        }
        return text;
    }

    script expand(std::string_view pattern) {
        table_ = pick({"t1", "t2", "t3"});
        parent_ = pick({"t1", "t2", "t3"});
        const std::string text = fill(pattern) + "|\n";
        script all;
        for (std::size_t start = 0; start < text.size(); start += all.back().size() + 2)
            all.push_back(text.substr(start, text.find("|\n", start) - start));
        return all;
    }

    raftkit::prng random_;
    std::string_view table_, parent_;
};

}  // namespace sqlited::testing
