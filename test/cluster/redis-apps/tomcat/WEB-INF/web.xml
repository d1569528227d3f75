<web-app xmlns="https://jakarta.ee/xml/ns/jakartaee" version="6.0">
  <distributable/>
  <security-constraint>
    <web-resource-collection>
      <web-resource-name>cart</web-resource-name>
      <url-pattern>/cart.jsp</url-pattern>
    </web-resource-collection>
    <auth-constraint><role-name>user</role-name></auth-constraint>
  </security-constraint>
  <login-config>
    <auth-method>FORM</auth-method>
    <form-login-config>
      <form-login-page>/index.jsp</form-login-page>
      <form-error-page>/index.jsp</form-error-page>
    </form-login-config>
  </login-config>
  <security-role><role-name>user</role-name></security-role>
</web-app>
