"""Gives a test a private mount namespace, in which it can mount a small file system and fill it."""

import os
import subprocess
import sys


def enter_mount_namespace():
    """Restarts the script in a namespace that ends with it. Returns False if this host allows none.

    Call it before the script starts any thread or process."""
    if "KVD_MOUNTS" in os.environ:
        return os.environ["KVD_MOUNTS"] == "yes"
    words = ["unshare", "-m" if os.geteuid() == 0 else "-Urm"]
    trial = 'd=$(mktemp -d) && mount -t tmpfs -o size=1m kvd "$d" && umount "$d"; s=$?; rmdir "$d"; exit $s'
    try:
        able = subprocess.run(words + ["sh", "-c", trial], stderr=subprocess.DEVNULL).returncode == 0
    except OSError:
        able = False
    os.environ["KVD_MOUNTS"] = "yes" if able else "no"
    if able:
        os.execvp(words[0], words + [sys.executable] + sys.argv)
    return False


def mount_ext4(directory: str, size: int) -> None:
    """Mounts a new file system of `size` bytes, whose image is the file DIRECTORY.img. Requires root."""
    subprocess.run(["mkfs.ext4", "-q", "-m", "0", directory + ".img", f"{size >> 10}k"], check=True,
                   stdout=subprocess.DEVNULL)
    subprocess.run(["mount", "-o", "loop", directory + ".img", directory], check=True)
    device = subprocess.check_output(["findmnt", "-n", "-o", "SOURCE", directory], text=True).strip()
    # This avoids a second copy of every page in the cache. It fails if the image's file system has no direct I/O.
    subprocess.run(["losetup", "--direct-io=on", device], check=False)
    os.rmdir(os.path.join(directory, "lost+found"))
