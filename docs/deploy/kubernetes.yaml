# Three members of a Cairn cluster, each with a volume of its own.
# kubectl apply -f docs/deploy/kubernetes.yaml
#
# The Service for clients. It leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: cairn-client
  labels: {app: cairn}
spec:
  selector: {app: cairn}
  ports:
    - {name: http, port: 8001}
    - {name: client, port: 7001}
---
# The Service by which the members find each other.
apiVersion: v1
kind: Service
metadata:
  name: cairn
  labels: {app: cairn}
spec:
  clusterIP: None                   # headless: each pod has a name, cairn-0.cairn and so on
  publishNotReadyAddresses: true    # the members find each other before the first is ready
  selector: {app: cairn}
  ports:
    - {name: http, port: 8001}
    - {name: client, port: 7001}
    - {name: peer, port: 9001}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
spec:
  maxUnavailable: 1                 # two of three are a majority
  selector:
    matchLabels: {app: cairn}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
spec:
  serviceName: cairn
  replicas: 3
  podManagementPolicy: Parallel     # a cluster bootstraps once all initial members have met
  selector:
    matchLabels: {app: cairn}
  template:
    metadata:
      labels: {app: cairn}
    spec:
      terminationGracePeriodSeconds: 45
      enableServiceLinks: false     # their variables would begin with CAIRN_, like settings
      securityContext:
        runAsNonRoot: true
        runAsUser: 900
        runAsGroup: 900
        fsGroup: 900
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: cairn}
      containers:
        - name: kvd
          image: cairn:latest
          imagePullPolicy: IfNotPresent   # the default for "latest" would ignore a local image
          # cairn-0 is node 1: an id is never 0.
          command: ["/bin/sh", "-c", "exec kvd --id $((${POD_NAME##*-} + 1))"]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: cairn.$(POD_NAMESPACE).svc.cluster.local
            - {name: CAIRN_DATA_DIR, value: /var/lib/cairn}
            # On loopback too, for kubectl port-forward and exec. With IPv6 write "[::]:8001".
            - {name: CAIRN_HTTP, value: "0.0.0.0:8001"}
            # Clients and peers are told these two addresses, so they are the pod's name.
            - {name: CAIRN_CLIENT, value: "$(POD_NAME).$(DOMAIN):7001"}
            - {name: CAIRN_PEER, value: "$(POD_NAME).$(DOMAIN):9001"}
            - name: CAIRN_CLUSTER
              value: "1=cairn-0.$(DOMAIN):9001,2=cairn-1.$(DOMAIN):9001,3=cairn-2.$(DOMAIN):9001"
            # To serve etcd's clients, add these two, and port 2379 to the Services.
            # - {name: CAIRN_ETCD, value: "0.0.0.0:2379"}
            # - {name: CAIRN_ETCD_ADVERTISE, value: "$(POD_NAME).$(DOMAIN):2379"}
            # What a request may call the pods besides their full names.
            - name: CAIRN_ALLOW_HOST
              value: "cairn-client,cairn-client.$(POD_NAMESPACE),cairn-client.$(POD_NAMESPACE).svc,\
                cairn-client.$(POD_NAMESPACE).svc.cluster.local,\
                cairn,cairn.$(POD_NAMESPACE),cairn.$(POD_NAMESPACE).svc,$(DOMAIN),\
                $(POD_NAME),$(POD_NAME).cairn,$(POD_NAME).cairn.$(POD_NAMESPACE),\
                $(POD_NAME).cairn.$(POD_NAMESPACE).svc"
            # Until kvctl auth init, every pod that can connect may do everything.
            # Without kubernetes-tls.yaml, let a network policy admit only these pods to port 9001.
            - {name: CAIRN_INSECURE, value: "true"}
          ports:
            - {name: http, containerPort: 8001}
            - {name: client, containerPort: 7001}
            - {name: peer, containerPort: 9001}
          # A node answers only once it has its address and has recovered its data. It gets an hour.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}   # kvd plans with a quarter of it, unless --memory says more
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            - {name: tmp, mountPath: /tmp}   # for large imports and exports by kvctl
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
