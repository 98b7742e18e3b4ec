#!/bin/bash
# tools/test-skips finds a skip of each test framework in ctest's log, and none where all tests ran.
root=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/cluster/lib/node.sh"
cd "${work:?}" || exit 1
python=python3
{ hash node && $python -c 'import pytest'; } 2>/dev/null || { echo "skipped: run tools/bootstrap --node --python" && exit 77; }

cat >cases.c <<'END'
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <cmocka.h>
#include "skipping.h"
static void only_case(void **state)
{
	if (getenv("EXPLAIN"))
		skip_because("no disk");
	if (getenv("SKIP"))
		skip();
}
int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_case)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
END
cc -I "$root/tests/unit/support" cases.c -o cases -lcmocka || fail "cannot compile the cases"
cat >test_cases.py <<'END'
import os, unittest
class Cases(unittest.TestCase):
    def test_runs(self): pass
    @unittest.skipIf("SKIP" in os.environ, "no snake")
    def test_skips(self): pass
END
echo 'require("node:test")("a case", { skip: process.env.SKIP && "no browser" }, () => {});' >cases.js
mkdir sdk
cp "$root/tests/sdk/conftest.py" test_cases.py sdk/
printf '%s\n' 'import os, pytest' 'if "SKIP" in os.environ: pytest.importorskip("absent", reason="no module")' >sdk/test_file.py
cat >CTestTestfile.cmake <<END
add_test(shell sh -c "[ -z \"\$SKIP\" ] || echo skipped: no root; echo ok - 3 skipped times")
add_test(cmocka ./cases)
add_test(explained sh -c "[ -z \"\$SKIP\" ] || EXPLAIN=1 ./cases")
add_test(unittest $python -B -m unittest test_cases)
add_test(pytest $python -B -m pytest -q test_cases.py)
add_test(sdk $python -B -m pytest -q sdk)
add_test(tap node --test --test-reporter=tap cases.js)
add_test(spec node --test-reporter=spec cases.js)
END

skips() {
	ctest -j 4 >ctest.log || fail "a test fails"
	"$root/tools/test-skips" <Testing/Temporary/LastTest.log | sed -E 's/ in [0-9.]+s.*| \([0-9.]+ms\)//' | LC_ALL=C sort
}
same "nothing is skipped" "$(skips)" ""
same "each skip is found once" "$(SKIP=1 skips)" "\
  cmocka: cmocka skipped only_case
  explained: no disk
  pytest: pytest: 1 passed, 1 skipped
  sdk: no module (sdk/test_file.py)
  sdk: no snake (sdk/test_cases.py::Cases::test_skips)
  shell: no root
  spec: node:test: ﹣ a case # no browser
  tap: node:test: ok 1 - a case # SKIP no browser
  unittest: unittest: OK (skipped=1)"
finish
