# Like alerts_test.yml, for the alerts that wait for days. Steps of an hour keep these tests fast.
rule_files: [alerts.yml]
evaluation_interval: 1h
tests:
  - interval: 1h
    input_series:
      - {series: 'cairn_release_format{job="cairn-good"}', values: '2x50'}
      - {series: 'cairn_cluster_format{job="cairn-good"}', values: '1x24 2x26'}
      - {series: 'cairn_release_format{job="cairn-bad"}', values: '2x50'}
      - {series: 'cairn_cluster_format{job="cairn-bad"}', values: '1x50'}
    alert_rule_test:
      - {alertname: CairnUpgradeUnfinished, eval_time: 47h, exp_alerts: []}
      - alertname: CairnUpgradeUnfinished
        eval_time: 49h
        exp_alerts:
          - exp_labels: {job: cairn-bad, severity: warning}
            exp_annotations:
              summary: An upgrade began two days ago and is not finished.
              runbook_url: docs/operate/runbooks.md#cairnupgradeunfinished

  - interval: 1h
    input_series:
      - {series: 'cairn_problems{job="cairn-good",kind="restore_unfinished"}', values: '0x26'}
      - {series: 'cairn_problems{job="cairn-bad",kind="restore_unfinished"}', values: '1x26'}
    alert_rule_test:
      - {alertname: CairnRestoreUnfinished, eval_time: 23h, exp_alerts: []}
      - alertname: CairnRestoreUnfinished
        eval_time: 25h
        exp_alerts:
          - exp_labels: {job: cairn-bad, severity: warning}
            exp_annotations:
              summary: A restore is not finished, so deleted objects keep their space.
              runbook_url: docs/operate/runbooks.md#cairnrestoreunfinished
