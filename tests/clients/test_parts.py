"""The rules that choose the tests of `make test`: harness/parts.py and harness/sample.py."""

from collections import Counter
from pathlib import Path
from types import SimpleNamespace

from bad_inputs import TABLE
from harness.parts import CASES_IN_CORE, WHOLE_ROWS, Part, files_missing_from_core, parts_of_cases
from harness.sample import sample

NAMES = [f"case-{number}" for number in range(100)]


def cases(parameters, marks=(), file="test_buckets.py", function="test_it"):
    """Returns stand-ins for the tests that pytest makes of one function."""
    return [
        SimpleNamespace(
            path=Path(file),
            originalname=function,
            name=f"{function}[{number}]",
            fixturenames=[],
            callspec=SimpleNamespace(params=one),
            iter_markers=lambda name=None: [SimpleNamespace(name=mark) for mark in marks if name in (None, mark)],
        )
        for number, one in enumerate(parameters)
    ]


def in_core(tests):
    return [test.callspec.params for test, part in zip(tests, parts_of_cases(tests), strict=True) if part is Part.CORE]


def test_a_sample_is_the_same_in_every_run_and_order():
    assert sample(NAMES, 3) == sample(reversed(NAMES), 3) == {"case-33", "case-68", "case-86"}


def test_another_seed_gives_another_sample():
    assert sample(NAMES, 3, seed=2) != sample(NAMES, 3)


def test_a_new_case_pushes_at_most_one_other_out_of_the_sample():
    for count in range(len(NAMES)):
        before = sample(NAMES[:count], 3)
        after = sample(NAMES[: count + 1], 3)
        assert after - before <= {NAMES[count]} and len(before - after) <= 1


def test_a_short_table_stays_whole():
    assert set(parts_of_cases(cases([{}] * CASES_IN_CORE))) == {Part.CORE}


def test_the_rest_of_a_long_table_goes_to_the_part_of_its_store():
    parts = parts_of_cases(cases([{"store": "server"}] * 20 + [{"store": "cluster"}] * 20))
    assert Counter(parts[:20]) == {Part.CORE: CASES_IN_CORE, Part.SERVER: 20 - CASES_IN_CORE}
    assert Counter(parts[20:]) == {Part.CORE: 1, Part.CLUSTER: 19}


def test_each_client_of_core_keeps_one_case():
    tests = cases([{"client": name} for name in ("boto3", "rclone", "aws-sdk-java")] * 9)
    assert sorted(case["client"] for case in in_core(tests)) == ["boto3", "rclone"]


def test_each_row_of_the_bad_inputs_keeps_one_case_or_stays_whole():
    tests = cases([{"store": "server", "bad": bad} for bad in TABLE], file="test_bad_inputs.py")
    kept = Counter(case["bad"].row for case in in_core(tests))
    rows = Counter(bad.row for bad in TABLE if not bad.is_oss())
    assert kept == {row: count if row in WHOLE_ROWS else 1 for row, count in rows.items()}


def test_the_plainest_refusals_of_strangers_are_in_core():
    tests = cases([{"store": "server", "bad": bad} for bad in TABLE], file="test_bad_inputs.py")
    assert {"anonymous_read", "anonymous_put", "wrong_secret"} <= {case["bad"].name for case in in_core(tests)}


def test_the_table_of_a_guard_is_sampled_only_on_the_cluster():
    parameters = [{"store": "server"}, {"store": "cluster"}] * 20
    tests = cases(parameters, file="test_guards.py", function="test_a_new_deny_stops_the_operation")
    assert Counter(case["store"] for case in in_core(tests)) == {"server": 20, "cluster": 1}


def test_a_load_test_in_a_file_of_scenarios_stays_out_of_core():
    assert parts_of_cases(cases([{}], marks=["alone"], file="test_migrate_core.py")) == [Part.FLOODS]


def test_a_slow_test_leaves_core():
    tests = cases([{"store": "server"}, {"store": "cluster"}], marks=["slow"])
    assert parts_of_cases(tests) == [Part.SERVER, Part.CLUSTER]


def test_scenarios_and_the_guards_of_promises_are_not_sampled():
    for file in ("test_migrate_core.py", "test_surface.py"):
        assert set(parts_of_cases(cases([{}] * 20, file=file))) == {Part.CORE}


def test_a_file_is_noticed_if_all_its_tests_have_left_core():
    parts = [("a", Part.SERVER), ("a", Part.CORE), ("b", Part.SERVER), ("b", Part.CLUSTER), ("c", Part.FAULTS)]
    assert files_missing_from_core(parts) == ["b"]
