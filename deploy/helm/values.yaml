# The guide is docs/operations/deploy.md. No value is a secret.

# Required. Its entrypoint is a Go program that calls command.Main, or the stock leasehold.
image: ""
imagePullSecrets: [] # such as [{name: registry}]

# Required. `leasehold serve secrets` prints the Secrets whose names end in it.
fingerprint: ""

# Your leasehold.yaml, as a section or with --set-file config=leasehold.yaml.
# Unless it says otherwise, database.max_conns is 4.
config:
# Variables for every pod, such as {APPROVAL_LIMIT: 5000, NODE: {valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}}.
# A value can name another variable, as in postgres://shop:$(DB_PASSWORD)@db/shop.
env: {}

# The names of existing Secrets. Each is optional.
secrets:
  env: "" # variables for every pod
  toolsEnv: "" # variables for the pods that call tools
  tools: "" # files for those pods, in /run/secrets/leasehold/tools
  models: "" # files for workers, in /run/secrets/leasehold/models
  # Files for the console, in /run/secrets/leasehold/console. The keys users, tokens and cookie-keys replace the derived ones.
  console: ""
  keys: "" # the keysets of `leasehold keys new`

# Additions to every pod, those of Jobs too. An item replaces the chart's own of that name or mountPath, and a role's
# replaces both. Helm does not merge the lists of several values files, so keep each list in one file.
#   labels, annotations   of the pod
#   env                   as above
#   sidecars              containers that start in this order before Leasehold's, and stop after them
#   initContainers        containers that run to their end in this order, after the sidecars have started
#   volumes               of the pod
#   volumeMounts          of Leasehold's containers
#   spec                  other fields of the pod's spec, such as securityContext. Each replaces the chart's.
pod: {}

# Each role also takes:
#   pod             further additions, as above. The Job for audits has the dispatcher's.
#   serviceAccount  {name: leasehold-ROLE, create: true, annotations: {}}. Changing the annotations replaces its pods.
#   deploymentLabels, deploymentAnnotations   of the Deployment itself
#   dsn             a login without a password, such as an IAM login, in place of the one from `serve secrets`
#   image, args     its own image. Without args, the entrypoint must run that role, as in leasehold-worker
#                   from `make images`. The Jobs, and the wait for the schema, still use the image above.
#   config          settings for this Deployment only, merged into the config above. A list replaces the shared one.
#   unsetConfig     keys of the config above that this Deployment does not get, such as [worker.prefilter]
# console.service sets the Service leasehold-console, and reconciler.service sets leasehold-callbacks:
#   labels, annotations
#   port            80 by default
#   type            ClusterIP, NodePort or LoadBalancer. With the last two, the network policy admits any address.
#                   The pods speak plain HTTP, so the load balancer must terminate TLS.
#   nodePort, externalTrafficPolicy, loadBalancerClass, loadBalancerSourceRanges   as in a Service
# There is no CPU limit, because a throttled process misses renewals and deadlines.
worker:
  replicas: 2
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
dispatcher:
  replicas: 2
  resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}
reconciler:
  replicas: 2
  resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 256Mi}}
console:
  replicas: 2
  resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 512Mi}}
# The Jobs that have the owner's login take only pod and serviceAccount.
migrate: {}

# Further Deployments by name, such as {pdf: {role: dispatcher, replicas: 1}}. Each is called leasehold-NAME.
# An entry has a role (worker, dispatcher or reconciler) and takes the same values as that role. It inherits the role's:
# maps are merged, and a list, a variable or a field of pod.spec replaces the role's. These differ:
#   config, unsetConfig   are not inherited
#   serviceAccount        {name: leasehold-NAME, create: true, annotations: {}}. Without it, the pods use the role's account.
# An entry gets no callbacks, and so has no value service. Set it to null to remove it from reused values.
extraDeployments: {}

# Further objects, as a list or by name. Each is a map or a string, and is rendered as a template of this chart.
# Write {{ "{{" }} for braces that must stay. external-secrets.yaml is an example.
extraObjects:

# nodeSelector, tolerations, affinity and priorityClassName for every pod.
scheduling: {}

# Without the policies, nothing keeps workers away from tools, and egress has no effect.
networkPolicy:
  enabled: true

# Lists of NetworkPolicy egress rules. Apart from DNS, all other egress is denied.
# Avoid `except` on EKS. There it also closes its ranges to the rules for any address, such as those for DNS and the API server.
egress:
  # For every pod.
  database:
    - ports: [{port: 5432}, {port: 6432}]
  # The witness is a ConfigMap. The API server's address differs between clusters, so this default allows HTTPS
  # to any address. Narrow it with `to`, so that workers cannot reach a tool.
  apiServer:
    - ports: [{port: 443}, {port: 6443}, {port: 8443}]
  # For the pods that call tools. The default is the public internet: every address outside 10.0.0.0/8, 100.64.0.0/10,
  # 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16, fc00::/7 and fe80::/10. Your list replaces it, so copy what you need.
  tools:
    - to: [
        {ipBlock: {cidr: 0.0.0.0/5}}, {ipBlock: {cidr: 8.0.0.0/7}}, {ipBlock: {cidr: 11.0.0.0/8}}, {ipBlock: {cidr: 12.0.0.0/6}},
        {ipBlock: {cidr: 16.0.0.0/4}}, {ipBlock: {cidr: 32.0.0.0/3}}, {ipBlock: {cidr: 64.0.0.0/3}}, {ipBlock: {cidr: 96.0.0.0/6}},
        {ipBlock: {cidr: 100.0.0.0/10}}, {ipBlock: {cidr: 100.128.0.0/9}}, {ipBlock: {cidr: 101.0.0.0/8}}, {ipBlock: {cidr: 102.0.0.0/7}},
        {ipBlock: {cidr: 104.0.0.0/5}}, {ipBlock: {cidr: 112.0.0.0/4}}, {ipBlock: {cidr: 128.0.0.0/3}}, {ipBlock: {cidr: 160.0.0.0/5}},
        {ipBlock: {cidr: 168.0.0.0/8}}, {ipBlock: {cidr: 169.0.0.0/9}}, {ipBlock: {cidr: 169.128.0.0/10}}, {ipBlock: {cidr: 169.192.0.0/11}},
        {ipBlock: {cidr: 169.224.0.0/12}}, {ipBlock: {cidr: 169.240.0.0/13}}, {ipBlock: {cidr: 169.248.0.0/14}}, {ipBlock: {cidr: 169.252.0.0/15}},
        {ipBlock: {cidr: 169.255.0.0/16}}, {ipBlock: {cidr: 170.0.0.0/7}}, {ipBlock: {cidr: 172.0.0.0/12}}, {ipBlock: {cidr: 172.32.0.0/11}},
        {ipBlock: {cidr: 172.64.0.0/10}}, {ipBlock: {cidr: 172.128.0.0/9}}, {ipBlock: {cidr: 173.0.0.0/8}}, {ipBlock: {cidr: 174.0.0.0/7}},
        {ipBlock: {cidr: 176.0.0.0/4}}, {ipBlock: {cidr: 192.0.0.0/9}}, {ipBlock: {cidr: 192.128.0.0/11}}, {ipBlock: {cidr: 192.160.0.0/13}},
        {ipBlock: {cidr: 192.169.0.0/16}}, {ipBlock: {cidr: 192.170.0.0/15}}, {ipBlock: {cidr: 192.172.0.0/14}}, {ipBlock: {cidr: 192.176.0.0/12}},
        {ipBlock: {cidr: 192.192.0.0/10}}, {ipBlock: {cidr: 193.0.0.0/8}}, {ipBlock: {cidr: 194.0.0.0/7}}, {ipBlock: {cidr: 196.0.0.0/6}},
        {ipBlock: {cidr: 200.0.0.0/5}}, {ipBlock: {cidr: 208.0.0.0/4}}, {ipBlock: {cidr: 224.0.0.0/3}},
        {ipBlock: {cidr: "::/1"}}, {ipBlock: {cidr: "8000::/2"}}, {ipBlock: {cidr: "c000::/3"}}, {ipBlock: {cidr: "e000::/4"}},
        {ipBlock: {cidr: "f000::/5"}}, {ipBlock: {cidr: "f800::/6"}}, {ipBlock: {cidr: "fe00::/9"}}, {ipBlock: {cidr: "fec0::/10"}},
        {ipBlock: {cidr: "ff00::/8"}},
      ]
      ports: [{port: 443}, {port: 80}]
  # For the roles and the console: models, a trace collector, an OpenID Connect provider.
  other: []

# For the console and the API. It must terminate TLS. A load balancer's health check must request /login, because / redirects.
ingress:
  enabled: false
  host: ""
  className: ""
  tlsSecret: ""
  annotations: {}

# A ServiceMonitor and the alerts, for the Prometheus operator.
monitoring:
  enabled: false
  labels: {} # those by which your Prometheus selects both
  namespace: monitoring # its pods may read the metrics, also without the operator
  # Labels for every alert, such as {team: shop}. With them, this release's rules alert only for its own namespace.
  additionalRuleLabels: {}
  service: {labels: {}, annotations: {}} # of each Deployment's Service leasehold-NAME-metrics
  # A ConfigMap for each dashboard, which Grafana's sidecar loads. They need no Prometheus operator.
  # Releases that share a Grafana need them only once.
  dashboards:
    enabled: false
    namespace: "" # one that the sidecar watches. The default is the release's.
    labels: {} # the default is {grafana_dashboard: "1"}
    annotations: {} # such as {grafana_folder: Leasehold}

# Scales workers and dispatchers from their replicas up to maxReplicas. It needs monitoring, more database connections,
# and either KEDA or prometheus-adapter with deploy/prometheus/adapter.yaml.
autoscaling:
  enabled: false
  # With KEDA, this may also name workers and dispatchers in extraDeployments.
  maxReplicas: {worker: 20, dispatcher: 10}
  keda:
    enabled: false # use KEDA 2.17 or newer when autoscaling is enabled
    serverAddress: "" # of Prometheus. The default is http://prometheus-operated.NAMESPACE.svc:9090, in monitoring.namespace.
    metadata: {} # further settings of the Prometheus trigger, such as {authModes: bearer}
    authenticationRef: {} # such as {name: prometheus, kind: ClusterTriggerAuthentication}
