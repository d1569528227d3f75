<form method="post" action="j_security_check">
  <label>Name <input name="j_username"></label>
  <label>Password <input name="j_password" type="password"></label>
  <button>Log in</button>
</form>
