- op: add
  path: /spec/template/spec/initContainers/-
  value:
    name: workflows
    image: leasehold-app-workflows
    # This makes it a sidecar, which gets SIGTERM only after the worker has exited.
    restartPolicy: Always
    # The kubelet starts the worker once it has seen this container running. The loop keeps the container
    # running even if the app fails at import, so that the worker still runs plans and undos.
    command:
      - sh
      - -c
      - |
        trap 'kill $!; wait; exit 0' TERM
        while true; do
          "$@" & wait $!
          echo "the app exited with status $?, and restarts in 5 seconds" >&2
          sleep 5 & wait $!
        done
      - sh
    args:
      - python3
      - -u
      - -m
      - leasehold
      - workflows
      - $(APP_MODULE)
      - --listen=127.0.0.1:9121
      - --token-file=/run/secrets/leasehold/app-workflows/tokens
    env:
      - name: APP_MODULE
        valueFrom:
          configMapKeyRef: {name: leasehold-app, key: module}
    # This stops the rollout of a broken app. A startup probe would also keep the worker from starting, and
    # a tcpSocket probe cannot reach loopback. While code blocks the event loop, the app's refusal has `stalled`.
    readinessProbe:
      exec:
        command:
          - python3
          - -I
          - -S
          - -c
          - |
            import json, socket, sys
            app = socket.create_connection(('127.0.0.1', 9121), 3)
            app.sendall(b'\n')
            sys.exit(json.loads(app.makefile().readline()).get('stalled'))
      periodSeconds: 10
      timeoutSeconds: 5
      failureThreshold: 2
    resources:
      requests:
        cpu: 100m
        memory: 128Mi
      limits:
        memory: 512Mi
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
    volumeMounts:
      - {name: app-workflows, mountPath: /run/secrets/leasehold/app-workflows, readOnly: true}
      - {name: app-tmp, mountPath: /tmp}
      # Kubernetes would otherwise mount the worker's API token here, with components/witness-configmap.
      - {name: app-no-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
- op: add
  path: /spec/template/spec/volumes/-
  value:
    name: app-workflows
    secret:
      secretName: leasehold-app-workflows
      defaultMode: 0440
- op: add
  path: /spec/template/spec/volumes/-
  value: {name: app-tmp, emptyDir: {}}
- op: add
  path: /spec/template/spec/volumes/-
  value: {name: app-no-token, emptyDir: {}}
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value: {name: app-workflows, mountPath: /run/secrets/leasehold/app-workflows, readOnly: true}
- op: add
  path: /spec/template/spec/containers/0/env/-
  value: {name: LEASEHOLD_WORKER_APP_ADDRESS, value: "127.0.0.1:9121"}
- op: add
  path: /spec/template/spec/containers/0/env/-
  value: {name: LEASEHOLD_WORKER_APP_TOKEN_FILE, value: /run/secrets/leasehold/app-workflows/tokens}
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: LEASEHOLD_WORKER_APP_WORKFLOWS
    valueFrom:
      configMapKeyRef: {name: leasehold-app, key: workflows}
