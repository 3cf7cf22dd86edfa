{{- /* A headless service, a disruption budget and a StatefulSet for each role. */}}
{{- range $role := ternary (list "server") (list "metadata" "storage" "gateway" "replicator") (eq .Values.mode "server") }}
{{- with dict "role" $role "Values" $.Values "Release" $.Release "Chart" $.Chart }}
{{- $own := index .Values $role }}
{{- $_ := set . "servesS3" (eq $role (include "cairn.s3Role" .)) }}
{{- $_ = set . "isNode" (has $role (list "metadata" "storage")) }}
{{- $_ = set . "hasZone" (and .isNode .Values.zoneLabel) }}
{{- $_ = set . "disks" (include "cairn.disks" . | splitList " " | compact) }}
{{- $labels := include "cairn.labels" . }}
{{- $secrets := dict }}
{{- if or (not .isNode) $own.stopped }}{{ $_ = set $secrets "key" (include "cairn.keySecret" .) }}{{ end }}
{{- if and .servesS3 .Values.service.tlsSecret }}{{ $_ = set $secrets "s3" .Values.service.tlsSecret }}{{ end }}
{{- if eq $role "server" }}{{ $_ = set $secrets "root" (include "cairn.rootSecret" .) }}{{ end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # Peers must reach a pod while it catches up, and `cairn admin` must reach a gateway that is not ready.
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: admin, port: 9002}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: {{ ternary "IfHealthyBudget" "AlwaysAllow" .isNode }}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  replicas: {{ ternary 1 $own.replicas (eq $role "server") }}
  serviceName: {{ .Release.Name }}-{{ $role }}
  # Pods start together, because they need each other to become ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
      {{- $scrape := dict "prometheus.io/scrape" "true" "prometheus.io/port" "9002" "prometheus.io/scheme" "https" }}
      {{- $_ = set $scrape "kubectl.kubernetes.io/default-container" "cairn" }}
      annotations: {{- mergeOverwrite $scrape (default dict $own.podAnnotations) | toYaml | nindent 8 }}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      {{- if .hasZone }}
      serviceAccountName: {{ .Release.Name }}-{{ $role }}
      {{- end }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      shareProcessNamespace: {{ .Values.shareProcessNamespace | default false }}
      {{- if .isNode }}
      # A machine with two of these pods could never be drained, and its failure would count twice.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- $labels | nindent 18 }}
      {{- else if ne $role "server" }}
      # The constraints below skip every machine that has no zone. This rule spreads the pods there too.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- $labels | nindent 20 }}
      {{- end }}
      {{- if ne $role "server" }}
      topologySpreadConstraints:
        {{- range list .Values.zoneLabel "kubernetes.io/hostname" | compact | uniq }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $labels | nindent 14 }}
        {{- end }}
      {{- end }}
      initContainers: {{- include "cairn.prepare" . | nindent 8 }}
      containers:
        - name: cairn
          {{- include "cairn.container" . | nindent 10 }}
          env: {{- include "cairn.environment" . | nindent 12 }}
          ports:
            - {name: admin, containerPort: 9002}
            {{- if .servesS3 }}
            - {name: s3, containerPort: 9000}
            {{- if (include "cairn.console" . | fromYaml).enabled }}
            - {name: console, containerPort: 9001}
            {{- end }}
            {{- range $name, $port := include "cairn.optionalPorts" . | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
            {{- else if .isNode }}
            - {name: node, containerPort: 7000}
            {{- end }}
          {{- if $own.stopped }}
          args: [kubernetes, idle]
          {{- else }}
          args: [{{ $role }}]
          # The start may take half an hour, for example while a disk rebuilds its index.
          startupProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /health/live, port: admin, scheme: HTTPS}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: admin, scheme: HTTPS}
            {{- if .isNode }}
            initialDelaySeconds: {{ .Values.dnsCacheSeconds }}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 5
          {{- end }}
          volumeMounts:
            {{- include "cairn.mounts" . | nindent 12 }}
            {{- range $name, $_ := $secrets }}
            - {name: {{ $name }}, mountPath: /etc/cairn/{{ $name }}, readOnly: true}
            {{- end }}
            {{- range .disks }}
            - {name: {{ . }}, mountPath: /data/{{ . }}}
            {{- end }}
      volumes:
        {{- include "cairn.volumes" . | nindent 8 }}
        {{- range $name, $secret := $secrets }}
        - {name: {{ $name }}, secret: {secretName: {{ $secret }}}}
        {{- end }}
  {{- with .disks }}
  volumeClaimTemplates:
    {{- range . }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: {{ . }}}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $own.size }}}}
        {{- if $.Values.localVolumes.machines }}
        storageClassName: {{ include "cairn.globalName" $ }}
        selector: {matchLabels: {directory: {{ . }}}}
        {{- else if $own.storageClass }}
        storageClassName: {{ $own.storageClass }}
        {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
