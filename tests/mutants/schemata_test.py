"""Tests schemata.py with the compiler that the first argument names."""

import os
import subprocess
import sys
import tempfile
import unittest

import schemata

SOURCE = r"""
constexpr int base = 1'00;
constexpr int twice(int n) { return 2 * n; }
struct counter {
    int value() const noexcept {  // }
        int sum = sizeof("}\"") + sizeof('}');
        if (sum > 0) { sum += 10; }
        return sum;
    }
};
int main() { return base + twice(1) + counter().value(); }
"""


class Schemata(unittest.TestCase):
    def test_each_run_has_only_the_selected_change(self):
        changes = {1: ("+= 10", "+= 20"), 2: ("if (sum > 0) { sum += 10; }", ""),
                   3: ("int main() { return base +", "int main() { return")}
        source, numbers = schemata.combine(SOURCE, changes)
        self.assertEqual(numbers, {1, 2, 3})
        with tempfile.TemporaryDirectory() as folder:
            program = os.path.join(folder, "program")
            subprocess.run([sys.argv[1], "-std=c++20", "-xc++", "-", "-o", program],
                           input=source, text=True, check=True)
            results = [subprocess.call([program], env={schemata.VARIABLE: str(n)}) for n in range(4)]
        self.assertEqual(results, [116, 126, 106, 16])

    def test_changes_that_a_run_cannot_select_are_left_out(self):
        changes = {1: ("1'00", "0"), 2: ("2 * n", "n"), 3: (" noexcept", ""), 4: ("sum", "total"), 5: ("absent", "")}
        self.assertEqual(schemata.combine(SOURCE, changes), (schemata.SELECTOR + SOURCE, set()))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
