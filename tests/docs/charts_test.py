"""Checks that the charts of bench/README.md show the figures in its tables."""

import runpy

from pages import ROOT, check_generated

charts = runpy.run_path(str(ROOT / "bench/charts.py"))["draw_charts"]()
for path, chart in charts.items():
    check_generated(path, chart)
assert set(charts) == set((ROOT / "bench/charts").iterdir()), "bench/charts has a file that charts.py does not draw"
