# Runs the pods of kubernetes.yaml without kvd, so that kvctl can restore or recover their volumes.
# docs/deploying.md has the steps.
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: kvd
          command: [sleep, infinity]
          startupProbe: null
          livenessProbe: null
          readinessProbe: null
