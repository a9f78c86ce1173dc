workflow: cleanup
input: {}
