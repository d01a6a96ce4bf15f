# kubectl apply -k deploy/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - accounts.yaml
  - configuration.yaml
  - storage.yaml
  - services.yaml
  - jobmanager.yaml
  - taskmanager.yaml
  - disruption.yaml
  - network.yaml
# Set newName and newTag to the image that you have built.
images:
  - name: millrace
    newName: millrace
    newTag: 0.8.0
