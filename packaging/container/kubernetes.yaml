# Five nodes with DNS discovery. Push the image to your registry, set `image` below, and run:
#
#     henge keygen cluster.key
#     kubectl create secret generic henge --from-file=cluster.key
#     kubectl create configmap henge-settings --from-literal=HENGE_LABEL=$(cat /proc/sys/kernel/random/uuid)
#     kubectl apply -f packaging/container/kubernetes.yaml
#     kubectl exec henge-0 -- henge status
#
# The label keeps installations apart when pod addresses are reused, so do not copy it to another one.
# A running cluster must adopt a label in steps: see docs/operating/daemon.md.
# Each pod drains and leaves when it stops. For a storage engine, use kubernetes-storage.yaml instead.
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
  replicas: 5
  podManagementPolicy: Parallel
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
      containers:
        - name: henged
          image: henge
          imagePullPolicy: IfNotPresent
          args: [--join, "henge:7946", --http, "0.0.0.0:7980"]
          envFrom: [{configMapRef: {name: henge-settings, optional: true}}]
          env:
            - name: HENGE_RING_FORGET_DEAD_MS # a cache recovers by itself after losing half of its pods
              value: 10m
            - name: HENGE_ZONE # puts replicas on different machines; the entrypoint shortens long names
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          readinessProbe:
            httpGet: {path: /readyz, port: 7980}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /healthz, port: 7980}
            timeoutSeconds: 3
          lifecycle:
            # In a rolling update, first let all routes use the previous pod. Then let the drain propagate
            # before SIGTERM makes the node leave.
            preStop:
              exec: {command: [sh, -c, "sleep 5 && henge drain && henge wait --stable --timeout 15"]}
            postStart: # cancel the drain, which persists across restarts
              exec: {command: [sh, -c, "for try in $(seq 30); do henge activate && exit; sleep 1; done; exit 1"]}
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
