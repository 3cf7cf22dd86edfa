"""The manifests that the Helm chart renders. These tests need no running Kubernetes."""

import shutil

import pytest
import yaml

from harness.images import CAIRN
from harness.kubernetes.chart import CHART, MANIFESTS, MODES, objects, render, rendered_files
from harness.kubernetes.tools import BIN
from harness.processes import run

pytestmark = pytest.mark.kubernetes


def pod_of(rendered, role):
    return rendered["StatefulSet", f"cairn-{role}"]["spec"]["template"]


@pytest.mark.parametrize("mode", MODES)
def test_the_manifests_for_kustomize_equal_the_chart(mode):
    run([BIN / "helm", "lint", "--strict", CHART, "--values", MANIFESTS / mode / "values.yaml"])
    files = [path for path in (MANIFESTS / mode).iterdir() if path.stem not in ("values", "kustomization")]
    assert {path: path.read_text() for path in files} == rendered_files(mode), "run: python -m harness.kubernetes.chart"


def test_the_chart_names_the_image_of_this_release_and_renders_no_secret():
    rendered = objects({})
    assert pod_of(rendered, "storage")["spec"]["containers"][0]["image"] == CAIRN
    assert "Secret" not in {kind for kind, _ in rendered}


@pytest.mark.parametrize(
    "values, named",
    [({"storage": {"replica": 4}}, "replica"), ({"mode": "one"}, "/mode"), ({"metadata": {"replicas": 2}}, "minimum")],
)
def test_wrong_values_are_refused(values, named):
    with pytest.raises(AssertionError, match=named):
        render(values)


def test_configuration_becomes_variables_and_that_of_a_role_wins():
    shared = {"domain": ["a.test", "b.test"], "connections-max": 1_000_000, "path-style": True}
    pod = pod_of(objects({"config": shared, "gateway": {"config": {"path-style": False}}}), "gateway")
    variables = {variable["name"]: variable.get("value") for variable in pod["spec"]["containers"][0]["env"]}
    wanted = {"CAIRN_DOMAIN": "a.test,b.test", "CAIRN_CONNECTIONS_MAX": "1000000", "CAIRN_PATH_STYLE": "false"}
    assert wanted.items() <= variables.items()


@pytest.mark.parametrize("role", ["metadata", "storage"])
def test_a_node_gets_the_zone_of_its_machine(role):
    rendered = objects({})
    pod = pod_of(rendered, role)["spec"]
    assert "--zone-label=topology.kubernetes.io/zone" in pod["initContainers"][0]["args"]
    assert {"name": "CAIRN_CONFIG", "value": "/run/cairn/zone.toml"} in pod["containers"][0]["env"]
    assert ("ServiceAccount", pod["serviceAccountName"]) in rendered
    (binding,) = (item for (kind, _), item in rendered.items() if kind == "ClusterRoleBinding")
    assert pod["serviceAccountName"] in [subject["name"] for subject in binding["subjects"]]


def test_without_zones_the_chart_needs_no_rights_outside_its_namespace():
    rendered = objects({"zoneLabel": "", "monitoring": {"podMonitor": True, "labels": {"release": "metrics"}}})
    assert {item["metadata"].get("namespace") for item in rendered.values()} == {"cairn"}
    assert rendered["PodMonitor", "cairn"]["metadata"]["labels"]["release"] == "metrics"


@pytest.mark.parametrize("role", ["gateway", "replicator"])
def test_pods_without_disks_avoid_each_other_on_machines_without_a_zone(role):
    pod = pod_of(objects({}), role)
    (preference,) = pod["spec"]["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    term = preference["podAffinityTerm"]
    assert term["topologyKey"] == "kubernetes.io/hostname" and selects(term["labelSelector"], pod["metadata"]["labels"])
    assert not selects(term["labelSelector"], pod_of(objects({}), "storage")["metadata"]["labels"])


def test_the_job_may_only_read_secrets_if_all_of_them_are_provided():
    rules = objects({"secrets": {"root": "a", "clusterKey": "b", "authority": "c"}})["Role", "cairn-setup"]["rules"]
    assert [rule["verbs"] for rule in rules if "secrets" in rule["resources"]] == [["get"]]


def selects(selector, labels):
    return selector.get("matchLabels", {}).items() <= labels.items()


def open_ports(rendered, namespace, labels):
    """Returns the ports that the network policy opens to a pod."""

    def admits(peer):
        spaces = peer.get("namespaceSelector", {"matchLabels": {"kubernetes.io/metadata.name": "cairn"}})
        pods = peer.get("podSelector", {})
        return selects(spaces, {"kubernetes.io/metadata.name": namespace}) and selects(pods, labels)

    rules = rendered["NetworkPolicy", "cairn"]["spec"]["ingress"]
    passed = [rule for rule in rules if not rule.get("from") or any(map(admits, rule["from"]))]
    return {port["port"] for rule in passed for port in rule["ports"]}


def test_the_network_policy_opens_only_s3_to_strangers():
    rendered = objects({})
    pods = [item["spec"]["template"] for item in rendered.values() if "template" in item.get("spec", {})]
    ports = {port["containerPort"] for pod in pods for port in pod["spec"]["containers"][0].get("ports", [])}
    assert len(pods) == 6
    for labels in (pod["metadata"]["labels"] for pod in pods):
        assert selects(rendered["NetworkPolicy", "cairn"]["spec"]["podSelector"], labels)
        assert open_ports(rendered, "cairn", labels) == ports
        assert open_ports(rendered, "other", labels) == {9000}
    assert open_ports(rendered, "monitoring", {}) == {9000, 9002}

    shop = {"podSelector": {"matchLabels": {"app": "shop"}}}
    closed = objects({"networkPolicy": {"adminFrom": [], "s3From": [shop]}})
    assert open_ports(closed, "monitoring", {}) == set()
    assert open_ports(closed, "cairn", {"app": "shop"}) == {9000}


@pytest.mark.parametrize("mode, role", [("cluster", "gateway"), ("server", "server")])
@pytest.mark.parametrize("name, port", [("website", 9003), ("swift", 9004), ("oci", 9005)])
def test_an_optional_port_gets_its_own_service_and_routes(mode, role, name, port):
    routes = {"ingress": {"hosts": ["*.web.test"]}, "httpRoute": {"parentRefs": [{"name": "public"}]}}
    rendered = objects({"mode": mode, name: {"enabled": True, "service": {"port": 80}, **routes}})
    pod = pod_of(rendered, role)
    container = pod["spec"]["containers"][0]
    assert {"name": f"CAIRN_{name.upper()}_LISTEN", "value": f"0.0.0.0:{port}"} in container["env"]
    assert {"name": name, "containerPort": port} in container["ports"]
    service, ingress, route = (rendered[kind, f"cairn-{name}"]["spec"] for kind in ("Service", "Ingress", "HTTPRoute"))
    assert service["selector"].items() <= pod["metadata"]["labels"].items()
    assert service["ports"] == [{"name": name, "port": 80, "targetPort": name}]
    assert ingress["rules"][0]["http"]["paths"][0]["backend"]["service"]["name"] == f"cairn-{name}"
    assert route["rules"][0]["backendRefs"] == [{"name": f"cairn-{name}", "port": 80}]
    assert open_ports(rendered, "other", {}) == {9000, port}


@pytest.mark.parametrize("mode, role", [("cluster", "gateway"), ("server", "server")])
def test_the_console_gets_its_own_service_and_routes(mode, role):
    routes = {"ingress": {"hosts": ["console.test"], "tlsSecret": "tls"}, "httpRoute": {"parentRefs": [{"name": "a"}]}}
    config = {"public-url": "https://s3.test", "insecure-console": True}
    rendered = objects({"mode": mode, "config": config, "console": {"service": {"port": 80}, **routes}})
    pod = pod_of(rendered, role)
    container = pod["spec"]["containers"][0]
    assert {"name": "CAIRN_CONSOLE_LISTEN", "value": "0.0.0.0:9001"} in container["env"]
    assert {"name": "CAIRN_PUBLIC_URL", "value": "https://s3.test"} in container["env"]
    assert {"name": "CAIRN_INSECURE_CONSOLE", "value": "true"} in container["env"]
    assert {"name": "console", "containerPort": 9001} in container["ports"]
    service, ingress, route = (rendered[kind, "cairn-console"]["spec"] for kind in ("Service", "Ingress", "HTTPRoute"))
    assert service["selector"].items() <= pod["metadata"]["labels"].items()
    assert service["ports"] == [{"name": "console", "port": 80, "targetPort": "console"}]
    backend = {"service": {"name": "cairn-console", "port": {"name": "console"}}}
    assert ingress["rules"][0]["http"]["paths"][0]["backend"] == backend
    assert ingress["tls"] == [{"secretName": "tls", "hosts": ["console.test"]}]
    assert route["rules"][0]["backendRefs"] == [{"name": "cairn-console", "port": 80}]
    assert open_ports(rendered, "other", {}) == {9000, 9001}


def test_a_public_s3_service_does_not_publish_the_console():
    rendered = objects({"service": {"type": "LoadBalancer"}, "ingress": {"hosts": ["s3.test"]}})
    assert [port["name"] for port in rendered["Service", "cairn"]["spec"]["ports"]] == ["s3"]
    assert rendered["Service", "cairn-console"]["spec"]["type"] == "ClusterIP"
    assert open_ports(rendered, "other", {}) == {9000}


def test_a_published_console_admits_the_peers_of_s3_unless_it_has_its_own():
    def ports_of_apps(console, **lists):
        policy = {name: [{"podSelector": {"matchLabels": {"app": app}}}] for name, app in lists.items()}
        rendered = objects({"console": console, "networkPolicy": policy})
        return [open_ports(rendered, "cairn", {"app": app}) for app in ("shop", "proxy")]

    published = {"service": {"type": "NodePort"}}
    assert ports_of_apps(published, s3From="shop") == [{9000, 9001}, set()]
    for console in ({}, published):
        assert ports_of_apps(console, s3From="shop", consoleFrom="proxy") == [{9000}, {9001}]


def test_a_console_that_is_off_has_no_port_and_no_route():
    rendered = objects({"console": {"enabled": False, "ingress": {"hosts": ["console.test"]}}})
    container = pod_of(rendered, "gateway")["spec"]["containers"][0]
    assert {"name": "CAIRN_CONSOLE_LISTEN", "value": "off"} in container["env"]
    assert "9001" not in str(rendered) and "cairn-console" not in str(rendered)


@pytest.mark.parametrize("values", [{}, {"console": {"enabled": False}}, {"console": {"ingress": {"hosts": ["a.b"]}}}])
def test_the_values_of_a_chart_without_the_console_can_be_reused(tmp_path, values):
    # `helm upgrade --reuse-values` puts the installed chart's values in place of values.yaml.
    chart = shutil.copytree(CHART, tmp_path / "cairn")
    earlier = yaml.safe_load((CHART / "values.yaml").read_text())
    del earlier["console"], earlier["networkPolicy"]["consoleFrom"]
    (chart / "values.yaml").write_text(yaml.safe_dump(earlier))
    assert objects(values, chart) == objects(values)
