# Three clusterd servers that find each other through the Kubernetes API. See docs/operations/kubernetes.md.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: clusterd
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: clusterd
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: clusterd
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: clusterd
subjects:
  - kind: ServiceAccount
    name: clusterd
---
apiVersion: v1
kind: Service
metadata:
  name: clusterd
spec:
  clusterIP: None
  publishNotReadyAddresses: true # servers are not ready until they have found each other
  selector:
    app: clusterd
  ports:
    - {name: clusterd, port: 9189, protocol: TCP}
    - {name: gossip, port: 9189, protocol: UDP}
---
# For workers and clients in other pods. It leads only to servers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: clusterd-http
spec:
  selector:
    app: clusterd
  ports:
    - {name: https, port: 9180, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: clusterd
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: clusterd
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: clusterd
spec:
  serviceName: clusterd
  replicas: 3
  podManagementPolicy: Parallel # the first pod is not ready until the others run
  selector:
    matchLabels:
      app: clusterd
  template:
    metadata:
      labels:
        app: clusterd
    spec:
      serviceAccountName: clusterd
      enableServiceLinks: false # clusterd reads its options from variables named CLUSTERD_*
      securityContext:
        runAsNonRoot: true
        runAsUser: 9189
        runAsGroup: 9189
        seccompProfile: {type: RuntimeDefault}
        fsGroup: 9189
        fsGroupChangePolicy: OnRootMismatch
      containers:
        - name: clusterd
          image: clusterd # built from packaging/Containerfile
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          args:
            - --name=$(POD_NAME)
            - --listen=$(POD_IP):9189 # with IPv6: [$(POD_IP)]:9189
            - --http=0.0.0.0:9180 # with IPv6: [::]:9180
            - --tls-cert=/run/secrets/clusterd-tls/tls.crt
            - --tls-key=/run/secrets/clusterd-tls/tls.key
            - --http-hosts=clusterd-http,clusterd-http.$(NAMESPACE),clusterd-http.$(NAMESPACE).svc,clusterd-http.$(NAMESPACE).svc.cluster.local
            - --join=k8s:clusterd
            - --expect=3
            - --secret-file=/run/secrets/clusterd/secret
          ports:
            - {name: clusterd, containerPort: 9189, protocol: TCP}
            - {name: gossip, containerPort: 9189, protocol: UDP}
            - {name: https, containerPort: 9180, protocol: TCP}
          startupProbe: # a rollout goes on only when the cluster can lose another server
            exec:
              command: [clusterctl, --timeout, 2s, status, --wait]
            timeoutSeconds: 3
            periodSeconds: 3
            failureThreshold: 1000000 # restarting would not help a server that waits for the others
          readinessProbe:
            exec:
              command: [clusterctl, --timeout, 2s, status]
            timeoutSeconds: 3
          resources:
            limits: {cpu: "2", memory: 2Gi} # also the capacity that the node offers to tasks
          volumeMounts:
            - {name: data, mountPath: /var/lib/clusterd}
            - {name: secret, mountPath: /run/secrets/clusterd, readOnly: true}
            - {name: tls, mountPath: /run/secrets/clusterd-tls, readOnly: true}
      volumes:
        - name: secret
          secret:
            secretName: clusterd
        - name: tls
          secret:
            secretName: clusterd-tls # a certificate for the names in --http-hosts
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
