import unittest

from app import poison

from millrace.testing import replay


class Captured(unittest.TestCase):
    def test_the_record_passes(self):
        self.assertEqual(replay(poison, "bad.capture")["output"], ["THE RECORD"])
