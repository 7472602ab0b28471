# vLLM, whose pods get their model from the meshd on their host. First set up the chart as
# "Models for pods" in docs/models.md describes.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: vllm
spec:
  replicas: 10
  selector:
    matchLabels: {app: vllm}
  template:
    metadata:
      labels: {app: vllm}
    spec:
      containers:
        - name: vllm
          image: vllm/vllm-openai:latest
          # A URL needs brackets around an IPv6 address, and allows none around an IPv4 address.
          command:
            - sh
            - -c
            - |
              case "$NODE" in *:*) export HF_ENDPOINT="http://[$NODE]:65007" ;; esac
              exec vllm serve "$@"
            - sh
          args: [Qwen/Qwen2.5-7B-Instruct]
          env:
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: HF_ENDPOINT
              value: http://$(NODE):65007
          ports:
            - containerPort: 8000
          resources:
            limits: {nvidia.com/gpu: 1}
