"""Opens one kvd data directory of each earlier release."""

from servers import SAMPLE, run

if __name__ == "__main__":
    run(SAMPLE)
