"""The components of the network benchmark, bench/network.py."""
