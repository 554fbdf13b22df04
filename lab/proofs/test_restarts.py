"""Tests the controls of adapters/proof/restarts.py with a scripted client. It starts no broker."""

import importlib
import sys
import unittest
from unittest import mock

from kit import manifests

sys.path.append(str(manifests.ADAPTERS / "proof"))
restarts = importlib.import_module("restarts")


def prove(fault: str, replies: dict[str, list[str]]) -> str:
    """`replies` has the client's lines for each command, in order. Other commands have no results."""
    client = mock.Mock(run=lambda command: replies.get(command, [""]).pop(0).split())
    with mock.patch.object(restarts, "Client", return_value=client), mock.patch.object(restarts.time, "sleep"):
        return "\n".join(restarts.FAULTS[fault](mock.Mock()))


def after_two_kills(hanging_in_control: str, read_in_control: str) -> str:
    replies = {"hanging": ["", "3@8", "", hanging_in_control], "commit 0": ["5", "9"]}
    return prove("hangs-after-a-kill", replies | {"next-committed 3 8": ["11"], "next-committed 0 5": [read_in_control]})


class Controls(unittest.TestCase):
    def test_a_skipped_marker_counts_only_if_it_needs_the_kills(self) -> None:
        self.assertRegex(after_two_kills("", "5"), "After 2 kills.* one hangs at 3@8\n.*it is lost: True")
        for hanging, read in ("1@4", "5"), ("", "9"):
            with self.assertRaisesRegex(SystemExit, "^VOID"):
                after_two_kills(hanging, read)

    def test_aborted_records_count_only_if_they_need_the_failover(self) -> None:
        self.assertIn("node 2: [aborted", prove("aborted-after-failover", {"read-committed": ["committed", "aborted committed"]}))
        for before in "aborted committed", "":
            with self.assertRaisesRegex(SystemExit, "^VOID"):
                prove("aborted-after-failover", {"read-committed": [before, "aborted committed"]})
