# Six nodes for a storage engine in gossip mode. Unlike in kubernetes.yaml, a pod that stops does not
# drain, and keeps its keys. Push the image to your registry, set `image` below, and run:
#
#     henge keygen cluster.key
#     kubectl create secret generic henge --from-file=cluster.key
#     kubectl create configmap henge-settings --from-literal=HENGE_LABEL=$(cat /proc/sys/kernel/random/uuid)
#     kubectl apply -f packaging/container/kubernetes-storage.yaml
#     kubectl exec henge-0 -- henge wait --alive 6 --serving
#
# The label keeps installations apart when pod addresses are reused, so do not copy it to another one.
# kubernetes-sidecar.yaml adds a server to the pod. Its health check runs as henged's user (runAsUser: 7946), and
# calls `henge report-check --ttl 15` far more often than that.
#
# Pods get their node's zone from Kubernetes 1.35 on. A cluster keeps running with zones or without them, as it first
# started, unless you set USE_ZONES=yes or no in henge-settings. Without zones, two copies of a key can be on one
# machine, because spreading the pods over machines is only a preference.
#
# A rolling update waits for each new pod, but not for a pod that was already down. So before you start one, run:
#
#     kubectl exec henge-0 -- henge topology ok-to-stop --wait 60 henge-5
#
# To scale down, drain the last pod first. Otherwise it would not leave, and would be reported as down.
#
#     1. On henge-5, run `henge drain`, and wait until your engine has handed off its data.
#     2. kubectl scale statefulset henge --replicas=5
#     3. kubectl delete pvc data-henge-5, or a new pod with that volume stays unready until `henge activate`.
apiVersion: v1
kind: Service
metadata: {name: henge}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # pods must discover each other before they can become ready
  selector: {app: henge}
  ports:
    - {name: datagrams, port: 7946, protocol: UDP}
    - {name: streams, port: 7946, protocol: TCP}
    - {name: http, port: 7980}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: henge}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: henge}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: henge}
spec:
  serviceName: henge
  replicas: 6
  podManagementPolicy: Parallel # after a restart of all, no pod is ready until most of them run
  selector: {matchLabels: {app: henge}}
  template:
    metadata: {labels: {app: henge}}
    spec:
      enableServiceLinks: false # service variables would share the HENGE_ prefix with settings
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 7946
        seccompProfile: {type: RuntimeDefault}
      affinity: # two members on one machine would fail together
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: henge}}}
      topologySpreadConstraints: # a small zone would get more than its share
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway # the nodes may have no zones
          labelSelector: {matchLabels: {app: henge}}
      containers:
        - name: henged
          image: henge
          imagePullPolicy: IfNotPresent
          command: # a zone that appeared or vanished by itself would move keys
            - sh
            - -c
            - |
              # The first of these decides: USE_ZONES, this pod's earlier choice, a running pod, the node's label.
              choice=${USE_ZONES:-$(cat /var/lib/henge/use-zones 2>/dev/null)}
              ask='exec 3<>/dev/tcp/$0/7980 && printf "GET /api/info HTTP/1.0\r\n\r\n" >&3 && cat <&3'
              [ -n "$choice" ] || for pod in $(getent ahosts henge | sed -n 's/ *STREAM.*//p' | sed 8q); do
                case $(timeout 2 bash -c "$ask" "$pod" 2>/dev/null | sed 's, ,,g') in
                  *'"zone":""'*) choice=no; break ;;
                  *'"zone":"'*) choice=yes; break ;;
                esac
              done
              case $choice/$HENGE_ZONE in
                yes/?* | /?*) choice=yes ;;
                no/* | /) choice=no; unset HENGE_ZONE ;;
                yes/) echo "this cluster uses zones, but this pod has none: label its node, and delete the pod" >&2; exit 2 ;;
                *) echo "USE_ZONES must be yes or no" >&2; exit 2 ;;
              esac
              grep -qsx $choice /var/lib/henge/use-zones || echo $choice >/var/lib/henge/use-zones
              exec /entrypoint "$@"
            - sh
          args: [--join, "henge:7946", --http, "0.0.0.0:7980", --ring-policy, storage]
          envFrom: [{configMapRef: {name: henge-settings, optional: true}}]
          env:
            # Not the machine's name, because a pod that restarts in another zone moves keys.
            # Kubernetes 1.35 copies this label from the node.
            - name: HENGE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
          readinessProbe: # a partitioned pod must use up the disruption budget
            httpGet: {path: "/readyz?include=not_serving,no_majority", port: 7980}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: 7980}
            timeoutSeconds: 3
          # A rolling update stops this pod as soon as the previous one is ready, so first let all routes
          # use that one. minReadySeconds cannot do this, because Kubernetes 1.33 ignores it with Parallel.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
          resources: # no CPU limit, because a throttled node answers probes late
            requests: {cpu: 20m, memory: 32Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: key, mountPath: /etc/henge, readOnly: true}
            - {name: data, mountPath: /var/lib/henge}
      volumes:
        - name: key
          secret: {secretName: henge, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Mi}}
