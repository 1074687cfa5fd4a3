# Five nodes under a managed topology, which is kept in a ConfigMap. Use this instead of
# kubernetes.yaml. Push the image to your registry, set `image` below, and run:
#
#     henge keygen cluster.key
#     kubectl create secret generic henge --from-file=cluster.key
#     kubectl create configmap henge-settings --from-literal=HENGE_LABEL=$(cat /proc/sys/kernel/random/uuid)
#     kubectl apply -f packaging/container/kubernetes-managed.yaml
#     until kubectl exec henge-0 -- henge wait --alive 5 --stable; do sleep 2; done
#     kubectl exec henge-0 -- henge topology init
#     kubectl exec henge-0 -- henge wait --settled
#     kubectl exec henge-0 -- henge topology show
#
# Run `henge topology init` only for a new cluster. Do not set HENGE_TOPOLOGY_INIT_MEMBERS instead,
# because pods that have lost their volumes and the ConfigMap could then begin a second one.
#
# A pod that restarts keeps its ranges, so there is no preStop drain. Drain a pod before scaling down,
# and then delete its volume claim, or a new pod with that volume stays unready until `henge activate`.
#
# Pods get their node's zone from Kubernetes 1.35 on. A cluster keeps running with zones or without them, as it first
# started, unless you set USE_ZONES=yes or no in henge-settings. Without zones, two copies of a key can be on one
# machine, because spreading the pods over machines is only a preference.
#
# The label keeps installations apart when pod addresses are reused, so do not copy it to another one.
# A running cluster must adopt a label in steps: see docs/operating/daemon.md.
apiVersion: v1
kind: ConfigMap # created empty, because RBAC cannot limit `create` to one name
metadata: {name: henge-topology}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: henge}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: henge-topology}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [henge-topology]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: henge-topology}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: henge-topology}
subjects: [{kind: ServiceAccount, name: henge}]
---
apiVersion: v1
kind: Service
metadata: {name: henge}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # for discovery
  selector: {app: henge}
  ports:
    - {name: datagrams, port: 7946, protocol: UDP}
    - {name: streams, port: 7946, protocol: TCP}
    - {name: http, port: 7980}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: henge}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: henge}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: henge}
spec:
  serviceName: henge
  replicas: 5
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: henge}}
  template:
    metadata: {labels: {app: henge}}
    spec:
      serviceAccountName: henge
      enableServiceLinks: false # their variables would look like HENGE_ settings
      securityContext: {runAsNonRoot: true, fsGroup: 7946, seccompProfile: {type: RuntimeDefault}}
      topologySpreadConstraints: # a zone taken from the machine's name would change when a pod moves
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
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
          args: [--join, "henge:7946", --http, "0.0.0.0:7980"]
          envFrom: [{configMapRef: {name: henge-settings, optional: true}}]
          env:
            - {name: HENGE_TOPOLOGY_STORE, value: "kubernetes:///henge-topology"}
            - {name: HENGE_TOPOLOGY_PLACEMENT, value: partitions}
            # A pod that is added after a scale-down has the name of the one that was drained.
            - {name: HENGE_TOPOLOGY_REUSE_NAMES, value: "yes"}
            - name: HENGE_ZONE # Kubernetes 1.35 copies this label from the node
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
          # A partitioned pod must use up the disruption budget.
          readinessProbe: {httpGet: {path: "/readyz?include=no_majority", port: 7980}, periodSeconds: 2}
          livenessProbe: {httpGet: {path: /healthz, port: 7980}, timeoutSeconds: 3}
          # A rolling update stops this pod as soon as the previous one is ready, so first let all routes
          # use that one. minReadySeconds cannot do this, because Kubernetes 1.33 ignores it with Parallel.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
          resources: {requests: {cpu: 20m, memory: 48Mi}, limits: {memory: 128Mi}}
          securityContext:
            {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: key, mountPath: /etc/henge, readOnly: true}
            - {name: data, mountPath: /var/lib/henge}
      volumes: [{name: key, secret: {secretName: henge, defaultMode: 0440}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Mi}}}
