"""The rule by which a ratio fell."""

import itertools
import random
import unittest

import synthetic
from runner import regression


def changes(now, earlier):
    return [each["change"] for each in regression.compare(now, earlier)["changes"]]


class Rule(unittest.TestCase):
    def test_a_fall_of_a_quarter_is_flagged(self):
        flagged = sum(changes(synthetic.run(seed, 0.675), synthetic.run(-seed)) == ["fell"] for seed in range(1, 201))
        self.assertGreaterEqual(flagged, 196)

    def test_noise_is_flagged_about_once_in_a_thousand_times(self):
        dice = random.Random(1)
        for noise in (0.02, 0.1, 0.4):
            seen = [regression.change(synthetic.noisy(dice, 1, noise), synthetic.noisy(dice, 1, noise), "higher")
                    for _ in range(2000)]
            self.assertLessEqual(seen.count("fell"), 6)

    def test_a_slower_machine_is_no_fall(self):
        self.assertEqual(changes(synthetic.run(1, machine_speed=0.5), synthetic.run(2)), ["within noise"])

    def test_a_clear_but_small_change_is_no_fall(self):
        self.assertEqual(regression.change([0.96] * 8, [1] * 8, "higher"), "within noise")

    def test_where_lower_is_better_more_is_a_fall(self):
        self.assertEqual(regression.change([2] * 8, [1] * 8, "lower"), "fell")
        self.assertEqual(regression.change([1] * 8, [2] * 8, "lower"), "rose")

    def test_few_rounds_are_not_called_noise(self):
        self.assertEqual(regression.change([1] * 6, [2] * 6, "higher"), "too few rounds")
        self.assertEqual(regression.change([1] * 7, [2] * 7, "higher"), "fell")

    def test_the_chances_are_those_of_counting_all_orders(self):
        counts = [0] * 25
        for few in itertools.combinations(range(10), 4):
            counts[sum(one > other for one in few for other in range(10) if other not in few)] += 1
        self.assertEqual(regression.orders(4, 6), counts)

    def test_other_sizes_are_not_compared(self):
        earlier = synthetic.run(1)
        earlier["benches"][0]["calls"] = ["--seconds 2"]
        seen = regression.compare(synthetic.run(2, 0.1), earlier)
        self.assertEqual(seen["changes"], [])
        self.assertIn("other sizes", seen["notes"][0])

    def test_a_ratio_that_is_gone_is_named(self):
        self.assertIn("only the earlier run", regression.compare(synthetic.run_of([]), synthetic.run(1))["notes"][0])


if __name__ == "__main__":
    unittest.main()
