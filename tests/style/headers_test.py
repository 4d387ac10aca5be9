#!/usr/bin/env python3
"""What the public headers accept and refuse when a program is compiled.

usage: headers_test.py COMPILER
"""

import pathlib
import re
import subprocess
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMPILER = sys.argv.pop(1)
FIELD = re.compile(r"^  (?!operator|using |///)\S.*? (\w+)(?:\{0?\}| = [^;]*);", re.M)
OPTIONS = re.compile(r"^struct (\w*(?:Options|Request|Plan|Limits|Settings|Trouble)) \{\n(.*?)^\};",
                     re.M | re.S)

# A program has defined its own operators, which must win over those of Error.
OWN_OPERATORS = """
#include <cairn/kv/store.h>
#include <ostream>
using namespace cairn::kv;
struct Own { operator bool() const; };
namespace cairn::kv { Own operator<<(std::ostream&, const Error&); }
namespace exact { Own operator==(const Error&, Errc);
  Own use(Error e) { return e == Errc::kIo; } }
namespace whole { bool operator==(const Error&, const Error&);
  bool use(Error e) { return e == Errc::kIo; } }
Own print(std::ostream& out, Error e) { return out << e; }
auto get = &Store::get;
void read(const Store& store) { (void)store.get({"key", 3}); (void)store.snapshot(); }
"""
# Each has another type, because the compiler refuses each type only once.
NUMBERS = ['store.put("n", 0)', 'store.get(0u)', 'store.async_put("n", 0, {}, {})',
           'WriteBatch().put("n", 0l)', 'TxnOp::put("n", 0u)', 'Compare::value_is("n", 0l)',
           'store.snapshot()->iterator().seek(nullptr)']
OTHER_NUMBERS = ['verify_backup(0)', 'verify_directory(0u)', 'read_directory(0l, {}, {})',
                 'store.backup_to_file(0ul)', 'log_level_named(0)', 'TraceParent::parse(0u)',
                 'read_ordered_key<int>(0l)', 'read_ordered_key<int>("k", 0ul)',
                 'SagaAnswer::done(0ll)', 'SagaAnswer::failed(0ull)', 'Saga(store, nullptr, {})',
                 'Error(Errc::kIo, 0ll)']


def errors_of(source, options=("-w",)):
    compiled = subprocess.run([COMPILER, "-std=c++20", "-fsyntax-only", *options, "-Ikv/include",
                               "-xc++", "-"], input=source, cwd=ROOT, text=True,
                              capture_output=True, check=False)
    return re.findall(r"error: .*", compiled.stderr)


class Headers(unittest.TestCase):
    def test_OptionsThatNameOneField_GetNoWarning(self):
        folders = ("kv/include", "http/include", "kv/sim/include")
        source = ""
        for path in (path for folder in folders for path in sorted((ROOT / folder).rglob("*.h"))):
            text = path.read_text()
            for name, body in OPTIONS.findall(text):
                scope = re.search(r"^namespace (\S+)", text, re.M)[1]
                field = FIELD.findall(body)[0]
                source += f'#include "{path}"\n{scope}::{name} a{name}{{.{field} = {{}}}};\n'
        self.assertIn("ServerOptions", source)
        options = ["-Wall", "-Wextra", "-Werror", *("-I" + folder for folder in folders)]
        self.assertEqual(errors_of(source, options), [])

    def test_OperatorsOfAProgram_StillCompile(self):
        self.assertEqual(errors_of(OWN_OPERATORS), [])

    def test_ANumberForAString_IsRefusedWithAdvice(self):
        includes = "".join(f"#include <cairn/kv/{name}.h>\n"
                           for name in ("store", "restore", "saga", "ordered_key"))
        for calls in (NUMBERS, OTHER_NUMBERS):
            errors = errors_of(includes + "using namespace cairn::kv;\n"
                               "void use(Store& store) {" + ";".join(calls) + ";}")
            self.assertEqual(["std::to_string" in error for error in errors], [True] * len(calls))

    def test_ATransactFunctionThatCanFail_IsRefusedWithAdvice(self):
        calls = ["kv.transact([](Transaction&) -> Result<int> { return 1; })",
                 "kv.transact([](auto&) { return false; })",
                 "kv.async_transact([](Transaction&) { return Error(Errc::kIo); }, {}, {})",
                 "async_transact(kv, std::function<Result<void>(Transaction&)>(), [](auto) {})"]
        errors = errors_of("#include <cairn/kv/async.h>\nusing namespace cairn::kv;\n"
                           "void use(KeyValue& kv) {" + ";".join(calls) + ";"
                           "kv.transact([](Transaction&) { return 7; }); }")
        self.assertEqual(["try_transact" in error for error in errors], [True] * len(calls))

    def test_TestingAnAnswerThatCanMeanNo_IsRefusedWithAdvice_UnlessItHasAName(self):
        def errors(body):
            return errors_of("#include <cairn/kv/async.h>\nusing namespace cairn::kv;\n"
                             "#include <boost/asio/use_awaitable.hpp>\n"
                             "namespace asio = boost::asio;"
                             "asio::awaitable<void> use(Store& store) {" + body + "co_return; }")

        direct = errors('if (store.get("k")); if (!store.read("k")); while (store.txn({}));'
                        "if (store.transact({}) && true); Result<TxnResult> r = store.txn({});"
                        'if (auto named = store.get("k"));')
        generic = errors('if (store.snapshot()->get("k")); if (store.ask(Txn()));'
                         'if (co_await async_get(store, "k", asio::use_awaitable));')
        self.assertCountEqual(re.findall(r"too: test (\S+),", "".join(direct)),
                              ["get(key).value()", ".value().item", ".value().succeeded",
                               ".value().committed"])
        self.assertEqual((len(direct), ["too: test" in error for error in generic]),
                         (4, [True] * 3))


if __name__ == "__main__":
    unittest.main()
