"""The parts of the comparison with Docker that need no engine."""

import unittest

from differences import DIFFERENCES, PAGE, page
from scenario import Result, Step, judge, read_all


class Table(unittest.TestCase):
    def test_the_manual_is_current(self):
        self.assertEqual(PAGE.read_text(), page(), "run python3 tests/docker/differences.py")

    def test_each_difference_has_a_scenario(self):
        shown = {step.difference for scenario in read_all() for step in scenario.steps if step.difference}
        self.assertEqual(shown, set(DIFFERENCES))

    def test_scenarios_have_steps_and_distinct_names(self):
        self.assertEqual(len({scenario.name for scenario in read_all() if scenario.steps}), len(read_all()))

    def test_results_must_be_alike(self):
        self.assertIsNone(judge(Step(">", ""), Result(0, "a"), Result(0, "a"), ""))
        self.assertIn("differ", judge(Step(">", ""), Result(0, "a"), Result(0, "b"), ""))
        self.assertIn("differ", judge(Step("!", ""), Result(1), Result(2), ""))

    def test_a_step_cannot_pass_by_breaking_on_both_sides(self):
        for kind, result in ("$", Result(1)), ("~", Result(1)), (">", Result(0)), ("!", Result(0)):
            self.assertIn("wrong about Docker", judge(Step(kind, ""), result, result, ""))

    def test_an_intended_difference_needs_its_result_and_its_message(self):
        step, said = Step("$", "", "unsupported", "exit 2"), DIFFERENCES["unsupported"].message
        self.assertIsNone(judge(step, Result(0), Result(2), said))
        self.assertIn("did not say", judge(step, Result(0), Result(2), ""))
        self.assertIn("should give", judge(step, Result(0), Result(1), said))
        self.assertIn("is gone", judge(step, Result(0), Result(0), said))


unittest.main()
