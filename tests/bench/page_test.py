"""The page of a run, as a parser of HTML sees it."""

import html.parser
import random
import unittest

import synthetic
from runner import curves, page, regression
from synthetic import figure


class Parsed(html.parser.HTMLParser):
    def __init__(self, run):
        super().__init__()
        self.tags, self.texts = [], []
        self.source = page.render(run)
        self.feed(self.source)

    def handle_starttag(self, tag, attrs):
        self.tags.append((tag, dict(attrs)))

    def handle_data(self, data):
        self.texts.append(data)

    def count(self, name):
        return sum(attributes.get("class") == name for _, attributes in self.tags)

    def shape(self):
        return [(tag, sorted(attributes)) for tag, attributes in self.tags]


def with_words(text):
    """A run that has every kind of element, and `text` in each."""
    dice = random.Random(1)
    some = [figure(synthetic.noisy(dice, x), synthetic.noisy(dice, 2), 1, at={text: x, text + "2": 1}, name=text + str(x),
                   metric=text, system=text) for x in (1, 2, 4)]
    run = synthetic.run_of(some, text)
    run["benches"][0].update(status="failed", not_run=[{"not_run": text, "why": text}], warnings=[{"warning": text}])
    earlier = synthetic.run_of([dict(each, of={"system": text, "rounds": [100] * 8}) for each in some], text)
    run["against"] = regression.compare(run, dict(earlier, machine=text + "2"))
    return run


class Page(unittest.TestCase):
    def test_hostile_text_stays_text(self):
        hostile = "</title></text></svg><script>alert(1)</script><img src=x>\" onload=\"x' &amp; {0} %s"
        seen = Parsed(with_words(hostile))
        self.assertEqual(seen.shape(), Parsed(with_words("harmless")).shape())
        self.assertIn(hostile, seen.texts)

    def test_it_asks_for_nothing_outside(self):
        seen = Parsed(with_words("harmless"))
        for tag, attributes in seen.tags:
            self.assertNotEqual(tag, "script")
            self.assertNotIn("src", attributes)
            self.assertRegex(attributes.get("href", "#"), "^(#|data:)")
        self.assertNotRegex(seen.source, r"url\(|@import|https?:")

    def test_a_ratio_shows_each_round_and_what_is_wanted(self):
        seen = Parsed(synthetic.run(1))
        self.assertEqual([seen.count(each) for each in ("round", "median", "wanted")], [8, 1, 1])

    def test_the_median_is_judged_in_the_right_direction(self):
        for better, word, other in (("higher", "met", "missed"), ("lower", "missed", "met")):
            seen = Parsed(synthetic.run_of([figure([1, 4, 4], [2, 2, 2], 1.5, better)]))
            self.assertIn(word, seen.texts)
            self.assertNotIn(other, seen.texts)

    def test_a_fall_is_shown_and_noise_is_not(self):
        for ratio, shown in ((0.5, True), (0.9, False)):
            run = synthetic.run(1, ratio)
            run["against"] = regression.compare(run, synthetic.run(2))
            self.assertEqual("fell" in Parsed(run).texts, shown)

    def test_a_missing_peer_is_named(self):
        run = synthetic.run(1)
        run["benches"][0]["not_run"] = [{"not_run": "cowsql", "why": "not installed"}]
        self.assertIn(" cowsql: not installed", Parsed(run).texts)

    def test_figures_that_differ_in_one_parameter_are_a_curve(self):
        some = [figure([nodes], at={"nodes": nodes, "in flight": 64}) for nodes in (1, 3, 5)]
        some.append(figure([9], at={"nodes": 3, "in flight": 1}))
        self.assertEqual([(each.axis, each.lines) for each in curves.charts(some)],
                         [("nodes", {"raftkit": {1: [1], 3: [3], 5: [5]}})])

    def test_a_latency_curve_names_its_quantiles(self):
        seen = Parsed(synthetic.run_of([figure([100], at={"quantile": each}) for each in (0.5, 0.99, 0.9999)]))
        self.assertLessEqual({"p50", "p99", "p99.99"}, set(seen.texts))

    def test_zeros_and_missing_rounds_are_drawn_or_left_out(self):
        some = [figure(of, beside, 0, at={"x": x}) for x, (of, beside) in enumerate(
            (([], [1]), ([0], None), ([None, 1], [1, 0]), ([0, 0], [1, 1]), ([1e-9], [1e9]), ([1], [1])))]
        self.assertNotRegex(Parsed(synthetic.run_of(some)).source, r"\b(nan|inf)\b")


if __name__ == "__main__":
    unittest.main()
