# Five members of the quorum store. Each pod is one process, which embeds henge and needs no other service.
# Build the Dockerfile in this directory, push the image to your registry, set `image` below, and run:
#
#     henge keygen cluster.key
#     kubectl create secret generic store --from-file=cluster.key
#     kubectl create secret generic store-clients --from-literal=token=$(openssl rand -hex 32)
#     kubectl apply -f examples/quorum/kubernetes.yaml
#     until kubectl exec store-0 -- henge wait --alive 5; do sleep 2; done
#     kubectl exec store-0 -- henge init
#     kubectl exec store-0 -- henge wait --alive 5 --stable --ring-ready --timeout 5m
#     kubectl wait pods --selector app=store --for condition=Ready
#
# Run `henge init` only for a new store. Do not set HENGE_TOPOLOGY_INIT_MEMBERS instead, because pods
# that have lost their volumes could then begin a second one.
# Clients then use http://store:8000/KEY, with the header "Authorization: Bearer TOKEN".
# README.md explains when a pod is ready, and how to update and scale the cluster.
apiVersion: v1
kind: Service
metadata: {name: store}
spec:
  selector: {app: store}
  ports: [{name: clients, port: 8000}]
---
apiVersion: v1
kind: Service
metadata: {name: store-members}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # pods must discover each other before they can become ready
  selector: {app: store}
  ports:
    - {name: datagrams, port: 7946, protocol: UDP}
    - {name: streams, port: 7946, protocol: TCP}
    - {name: http, port: 7980}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: store}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: store}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store}
spec:
  serviceName: store-members
  replicas: 5
  podManagementPolicy: Parallel # after a restart of all, no pod is ready until most of them run
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec:
      enableServiceLinks: false # service variables could share a prefix with settings
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 7946
        seccompProfile: {type: RuntimeDefault}
      affinity: # two members on one machine would fail together
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: store}}}
      containers:
        - name: store
          image: quorum-store
          imagePullPolicy: IfNotPresent
          command: [quorum-store, "0.0.0.0:8000"]
          env: # the member's name is that of the pod, so it survives the loss of the volume
            - {name: HENGE_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: HENGE_ADVERTISE, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: HENGE_BIND, value: "0.0.0.0:7946"}
            - {name: HENGE_JOIN, value: "store-members:7946"}
            - {name: HENGE_KEY_FILE, value: /etc/henge/cluster.key}
            - {name: HENGE_DATA_DIR, value: /var/lib/henge}
            - {name: HENGE_CONTROL, value: /var/lib/henge/control.sock}
            - {name: HENGE_HTTP, value: "0.0.0.0:7980"}
            - {name: STORE_TOKEN, valueFrom: {secretKeyRef: {name: store-clients, key: token}}}
          # Keeps serving until the service sends no more clients here and, in a rolling update, until all members
          # have seen the previous pod. minReadySeconds cannot do that, because Kubernetes 1.33 ignores it with Parallel.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
          readinessProbe: # see check_ready in admin.c
            httpGet: {path: /readyz, port: 7980}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: 7980}
            timeoutSeconds: 3
          resources: # no CPU limit, because a throttled node answers probes late
            requests: {cpu: 100m, memory: 576Mi} # 128Mi, and the 448Mi that clients can take: see README.md
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: key, mountPath: /etc/henge, readOnly: true}
            - {name: data, mountPath: /var/lib/henge}
      volumes:
        - name: key
          secret: {secretName: store, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
