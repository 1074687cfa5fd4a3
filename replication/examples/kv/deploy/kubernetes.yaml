# Six kv members in three zones, with the topology in a ConfigMap. README.md in this directory has the commands.
apiVersion: v1
kind: ConfigMap # created empty, because RBAC cannot limit `create` to one name
metadata: {name: kv-topology}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: kv}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: kv-topology}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [kv-topology], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: kv-topology}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kv-topology}
subjects: [{kind: ServiceAccount, name: kv}]
---
apiVersion: v1
kind: Service # for discovery and Prometheus
metadata: {name: kv-members, labels: {app: kv}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a member becomes ready only after it has found the others
  selector: {app: kv}
  ports:
    - {name: datagrams, port: 7946, protocol: UDP}
    - {name: streams, port: 7946, protocol: TCP}
    - {name: http, port: 7980}
---
apiVersion: v1
kind: Service # for clients
metadata: {name: kv}
spec:
  selector: {app: kv}
  ports: [{name: redis, port: 6379}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget # any two members may hold two of a key's three replicas
metadata: {name: kv}
spec:
  maxUnavailable: 1
  selector: {matchExpressions: [{key: app, operator: In, values: [kv, kv-guard]}]}
---
apiVersion: v1
kind: Service # for kv-guard
metadata: {name: kv-status}
spec:
  selector: {app: kv}
  ports: [{name: http, port: 7980}]
---
# Without the topology store, an evicted member's keys get no new primary. This pod is then unready,
# which uses up the disruption budget, while the members stay ready and keep serving clients.
apiVersion: apps/v1
kind: Deployment
metadata: {name: kv-guard}
spec:
  replicas: 1
  strategy: {type: Recreate} # a second ready pod would enlarge the budget
  selector: {matchLabels: {app: kv-guard}}
  template:
    metadata: {labels: {app: kv-guard}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: guard
          image: kv
          imagePullPolicy: IfNotPresent
          command: [sleep, infinity]
          readinessProbe:
            exec: # httpGet runs on the node, which cannot resolve the name of a Service
              command:
                - bash
                - -ec
                - |
                  exec 3<>/dev/tcp/kv-status/7980
                  printf 'GET /readyz?include=store_unusable,store_unreachable HTTP/1.0\r\n\r\n' >&3
                  read -r _ status _ <&3
                  [ "$status" = 200 ]
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 1
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          securityContext:
            {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kv}
spec:
  serviceName: kv-members
  replicas: 6 # the same number in each zone
  podManagementPolicy: Parallel # no member can become ready alone
  updateStrategy: {type: RollingUpdate} # one at a time, once the previous one is ready
  selector: {matchLabels: {app: kv}}
  template:
    metadata: {labels: {app: kv}}
    spec:
      serviceAccountName: kv
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120 # to hand over the primaries and write a checkpoint
      securityContext:
        runAsNonRoot: true
        fsGroup: 7946
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity: # two members on one machine would fail together
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: kv}}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway # the nodes may have no zones
          labelSelector: {matchLabels: {app: kv}}
      containers:
        - name: kv
          image: kv
          imagePullPolicy: IfNotPresent
          command: # a zone that appeared or vanished by itself would move keys
            - sh
            - -c
            - |
              # The first of these decides: USE_ZONES, this pod's earlier choice, a running pod, the node's label.
              choice=${USE_ZONES:-$(cat /var/lib/kv/use-zones 2>/dev/null)}
              ask='exec 3<>/dev/tcp/$0/7980 && printf "GET /api/info HTTP/1.0\r\n\r\n" >&3 && cat <&3'
              [ -n "$choice" ] || for pod in $(getent ahosts kv-members | sed -n 's/ *STREAM.*//p' | sed 8q); do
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
              grep -qsx $choice /var/lib/kv/use-zones || echo $choice >/var/lib/kv/use-zones
              exec kv "$@"
            - sh
          args: ["6379"]
          envFrom: [{configMapRef: {name: kv-settings, optional: true}}]
          env:
            # By default SIGTERM drains the member, so every update would move its data out and back.
            - {name: KV_SIGTERM, value: stop}
            - {name: KV_PASSWORD_FILE, value: /etc/kv/password}
            - {name: HENGE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # Kubernetes 1.35 copies this label from the node.
            - name: HENGE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: HENGE_ADVERTISE, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: HENGE_BIND, value: "0.0.0.0:7946"}
            - {name: HENGE_HTTP, value: "0.0.0.0:7980"}
            - {name: HENGE_JOIN, value: "kv-members:7946"}
            - {name: HENGE_KEY_FILE, value: /etc/kv/cluster.key}
            - {name: HENGE_DATA_DIR, value: /var/lib/kv}
            - {name: HENGE_CONTROL, value: /run/kv/kv.sock}
            - {name: HENGE_TOPOLOGY_STORE, value: "kubernetes:///kv-topology"}
            - {name: HENGE_TOPOLOGY_PLACEMENT, value: partitions}
            # A pod that is added after a scale-down has the name of the one that was drained.
            - {name: HENGE_TOPOLOGY_REUSE_NAMES, value: "yes"}
          ports: [{name: redis, containerPort: 6379}, {name: http, containerPort: 7980}]
          # A member is ready once it has caught up, so the next one can then be stopped.
          # It must also reach a majority, so that clients avoid a member that is partitioned.
          readinessProbe:
            httpGet: {path: "/readyz?include=no_majority", port: http}
            periodSeconds: 2
            timeoutSeconds: 3
          # A rolling update stops this pod as soon as the previous one is ready, so first let all members
          # see that one. minReadySeconds cannot do this, because Kubernetes 1.33 ignores it with Parallel.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
          # Allows ten minutes to replay the log.
          startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, failureThreshold: 300}
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 3, failureThreshold: 6}
          resources: {requests: {cpu: 500m, memory: 2Gi}}
          securityContext:
            {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: key, mountPath: /etc/kv, readOnly: true}
            - {name: run, mountPath: /run/kv}
            - {name: data, mountPath: /var/lib/kv}
      volumes:
        - {name: key, secret: {secretName: kv, defaultMode: 0440}}
        - {name: run, emptyDir: {medium: Memory}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
