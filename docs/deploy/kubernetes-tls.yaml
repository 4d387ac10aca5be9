# Turns TLS on in the StatefulSet of kubernetes.yaml. docs/deploying.md shows how to make the
# Secret cairn-tls. Turn access control on first, or clients without a certificate are refused.
# kubectl exec cairn-0 -- kvctl auth init
# kubectl patch statefulset cairn --patch-file docs/deploy/kubernetes-tls.yaml
spec:
  template:
    spec:
      volumes:
        - name: tls
          secret: {secretName: cairn-tls, defaultMode: 0440}
      containers:
        - name: kvd
          command:
            - /bin/sh
            - -c
            - >-
              id=$((${POD_NAME##*-} + 1));
              exec kvd --id $id
              --tls-cert /etc/cairn/tls/node$id.pem --tls-key /etc/cairn/tls/node$id.key
          env:
            - {name: CAIRN_TLS_CA, value: /etc/cairn/tls/ca.pem}
            - {name: CAIRN_INSECURE, value: "false"}
            # With "true", every client must show a certificate. The probes below do.
            - {name: CAIRN_REQUIRE_CLIENT_CERT, value: "false"}
            # These are for kvctl, in the probes and in kubectl exec.
            - {name: CAIRN_ENDPOINTS, value: "https://localhost:8001"}
            - {name: CAIRN_CA, value: /etc/cairn/tls/ca.pem}
            - {name: CAIRN_CERT, value: /etc/cairn/tls/probe.pem}
          startupProbe:
            httpGet: null
            exec: {command: [kvctl, health, --live, --timeout, 4s]}
          livenessProbe:
            httpGet: null
            exec: {command: [kvctl, health, --live, --timeout, 4s]}
          readinessProbe:
            httpGet: null
            exec: {command: [kvctl, health, --timeout, 2s]}
          volumeMounts:
            - {name: tls, mountPath: /etc/cairn/tls, readOnly: true}
