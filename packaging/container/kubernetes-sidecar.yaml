# The pods of kubernetes-storage.yaml, each with a stock Redis server beside henged. Use this instead of that
# manifest, whose comments on zones, updates and scaling also apply here. Set both `image: henge` below, and run:
#
#     henge keygen cluster.key
#     kubectl create secret generic henge --from-file=cluster.key
#     kubectl create secret generic henge-redis --from-literal=password=$(openssl rand -hex 32)
#     kubectl create configmap henge-settings --from-literal=HENGE_LABEL=$(cat /proc/sys/kernel/random/uuid)
#     kubectl apply -f packaging/container/kubernetes-sidecar.yaml
#     kubectl exec henge-0 -- henge wait --alive 6 --serving
#
# henge tells clients which servers own a key and are up. It does not copy their data. Clients take the
# server's password from the Secret henge-redis.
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
          args: [--join, "henge:7946", --http, "0.0.0.0:7980", --ring-policy, storage, --health-serving, "no"]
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
        - name: server
          image: redis:7
          imagePullPolicy: IfNotPresent
          command: # protected mode keeps the server closed even if the password is empty
            [redis-server, --dir, /data, --appendonly, "yes", --protected-mode, "yes", --requirepass, $(PASSWORD)]
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: henge-redis, key: password}}}]
          ports: [{name: redis, containerPort: 6379}]
          lifecycle: # all containers stop together, so wait longer than henged's pause, and answer until routes skip this pod
            preStop: {exec: {command: [sleep, "10"]}}
          securityContext:
            runAsUser: 999 # the image's own user; fsGroup lets it write to its volume
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: [{name: server, mountPath: /data}]
        # Reports the server's health to henged. A stock image has no `henge` command, and only henged's own user may
        # open its control socket, so this runs apart from the server. A pass stays valid for several rounds, so a late one does no harm.
        - name: check
          image: henge
          imagePullPolicy: IfNotPresent
          command:
            - bash
            - -c
            - |
              trap exit TERM
              ping='exec 3<>/dev/tcp/127.0.0.1/6379 &&
                printf "*2\r\n\$4\r\nAUTH\r\n\$%d\r\n%s\r\nPING\r\n" ${#PASSWORD} "$PASSWORD" >&3 &&
                read -r reply <&3 && read -r reply <&3 && [[ $reply = +PONG* ]]'
              while :; do
                timeout 3 bash -c "$ping" 2>/dev/null && result=pass || result=fail
                henge report-check "$result" --ttl 15 >/dev/null
                sleep 2 & wait
              done
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: henge-redis, key: password}}}]
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          securityContext:
            runAsUser: 7946
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: [{name: data, mountPath: /var/lib/henge}]
      volumes:
        - name: key
          secret: {secretName: henge, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Mi}}
    - metadata: {name: server}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
