"""What is behind bench/run.sh: plan -> build -> execute -> figures -> regression, curves -> page."""
