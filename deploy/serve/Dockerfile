# Build this in a folder with your code, leasehold.yaml, requirements.txt, one Leasehold wheel for Linux,
# and the .dockerignore beside this file.
FROM python:3.15-slim
WORKDIR /app
COPY leasehold-*.whl requirements.txt ./
RUN pip install --no-cache-dir "$(echo leasehold-*.whl)[app]" -r requirements.txt
RUN install -d -o 65532 -g 65532 /var/lib/leasehold
COPY . .
ENV LEASEHOLD_APP=shop:app
ENV HOME=/var/lib/leasehold
# The reconciler's heartbeat file lies in the home. It shows whether the database was restarted or restored.
VOLUME /var/lib/leasehold
USER 65532:65532
EXPOSE 8088 9110
HEALTHCHECK --start-period=2m CMD ["python3", "-c", "import urllib.request as r; r.urlopen('http://127.0.0.1:9110/readyz', timeout=5)"]
# Keep the list form. A shell would not pass SIGTERM on, and running calls would be cut off.
CMD ["leasehold", "serve", "--listen", ":8088", "--admin-listen", ":9110"]
